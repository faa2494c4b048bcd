use super::*;
use crate::graph::Spec;
use proptest::prelude::*;

fn sample() -> Graph {
    let communities = [0, 0, 0, 0, 1, 1, 1, 1, 2, 2, 2, 2];
    let spec: Spec = "planted:degree=2,between=0.2".parse().unwrap();
    let names = ["Sweden", "a <b> & \"c\"", "ö 3"].map(String::from);
    let graph = spec.generate(&communities, 3).unwrap();
    graph.with_community_names(names.to_vec())
}

fn read_text(file: &str, text: &str) -> (Graph, Reading) {
    read(file, text.as_bytes()).unwrap_or_else(|problem| panic!("{file}: {problem}\n{text}"))
}

fn problem(file: &str, text: &str) -> String {
    match read(file, text.as_bytes()) {
        Err(problem) => problem.to_string(),
        Ok((_, reading)) => panic!("{reading}\n{text}"),
    }
}

/// The links by the names of their ends.
fn links((graph, reading): &(Graph, Reading)) -> Vec<String> {
    let name = |peer: u32| &reading.names[peer as usize][..];
    let link = |(a, b): (u32, u32)| format!("{}-{}", name(a).min(name(b)), name(a).max(name(b)));
    let mut links: Vec<String> = graph.edges().map(link).collect();
    links.sort();
    links
}

/// Four people, as the usual tools write them. Dan knows Cid only.
const PEOPLE: [(Format, &str); 19] = table! {
    Format::EdgeList, "Ann Bob\nBob Cid\nAnn Cid\nCid Dan\n";
    // networkx.write_edgelist
    Format::EdgeList, "Ann Bob {}\nBob Cid {'weight': 2}\nAnn Cid {}\nCid Dan {}\n";
    Format::EdgeList, "source,target\nAnn,Bob\nBob,Cid\nAnn,Cid\nCid,Dan\n";
    Format::EdgeList, "\"Ann\";\"Bob\";0,5\n\"Bob\";\"Cid\";1\n\"Ann\";\"Cid\";2\n\"Cid\";\"Dan\";2,5\n";
    // Gephi's table of edges, the columns turned round, a title above
    Format::EdgeList, "Friends,,,,,\n,,,,,\nWeight,Label,Id,Type,Target,Source\n1.0,,0,Undirected,Bob,Ann\n1.0,,1,Undirected,Cid,Bob\n\
         1.0,,2,Undirected,Cid,Ann\n1.0,,3,Undirected,Dan,Cid\n";
    // networkx.write_adjlist
    Format::AdjacencyList, "#script.py\n# GMT Mon Jan  1 00:00:00 2024\n#\nAnn Bob Cid\nBob Cid\nCid Dan\nDan\n";
    Format::AdjacencyList, "Ann,Bob,Cid\nBob,Ann,Cid\nCid,Ann,Bob,Dan\nDan,Cid\n";
    Format::AdjacencyMatrix, ";Ann;Bob;Cid;Dan\nANN;0;1;1;0\nBob;1;0;1;0\nCid;1;1;0;1\nDan;0;0;1;0\n";
    Format::AdjacencyMatrix, "Ann Bob Cid Dan\n0 1 1 0\n1 0 1 0\n1 1 0 0.5\n0 0 0.5 0\n";
    Format::Pajek,
        "*Network people\n*Vertices 4\n1 \"Ann\" 0.1 0.2 ellipse\n2 \"Bob\"\n3 \"Cid\"\n4 \"Dan\"\n*Edges\n1 2 1\n2 3 1\n*Edgeslist\n3 1 4\n";
    Format::Gml, "Creator \"a script [1]\"\ngraph\n[\n  directed 0\n  node [ id 7 label \"Ann\" ]\n  node [ id 8 label \"Bob\" ]\n  \
         node [ id 9 label \"Cid\" graphics [ x 1.5 w 3 ] ]\n  node [ id 10 label \"Dan\" ]\n  edge [ source 7 target 8 ]\n  \
         edge [ source 8 target 9 value 2 ]\n  edge [ source 9 target 7 ]\n  edge [ source 9 target 10 ]\n]\n";
    Format::Graphviz, "// people\ngraph {\n  node [shape=box];\n  Ann -- Bob -- Cid; Cid -- {Ann Dan} [color=\"red\"]\n}\n";
    Format::Graphviz, "strict graph \"my friends\" { rankdir=LR; a [label=\"Ann\"]; b [label=\"Bob\", shape=box] c [label=<<b>Ci</b>d>]\n\
         /* he */ d [label=Dan]; a:n -- b:s; b--c;a--c\nc -- d }";
    Format::Graphml, "<?xml version='1.0' encoding='utf-8'?>\n<graphml xmlns='http://graphml.graphdrawing.org/xmlns'>\
         <graph edgedefault='undirected'><node id='Ann'/><node id='Bob'/><node id='Cid'/><node id='Dan'/>\
         <edge source='Ann' target='Bob'/><edge source='Bob' target='Cid'/><edge source='Ann' target='Cid'/>\
         <edge source='Cid' target='Dan'/></graph></graphml>";
    // igraph
    Format::Graphml, "<graphml><key id='v_name' for='node' attr.name='name' attr.type='string'/><graph id='G' edgedefault='undirected'>\
         <node id='n0'><data key='v_name'>Ann</data></node><node id='n1'><data key='v_name'>Bob</data></node>\
         <node id='n2'><data key='v_name'>Cid</data></node><node id='n3'><data key='v_name'>Dan</data></node>\
         <edge source='n0' target='n1'/><edge source='n1' target='n2'/><edge source='n0' target='n2'/>\
         <edge source='n2' target='n3'/></graph></graphml>";
    // Gephi
    Format::Gexf, "<?xml version='1.0' encoding='UTF-8'?><gexf xmlns='http://gexf.net/1.3' version='1.3'>\
         <graph defaultedgetype='undirected' mode='static'><attributes class='node' mode='static'>\
         <attribute id='modularity_class' title='Modularity Class' type='integer'/></attributes><nodes>\
         <node id='0' label='Ann'><attvalues><attvalue for='modularity_class' value='1'/></attvalues></node>\
         <node id='1' label='Bob'/><node id='2' label='Cid'/><node id='3' label='Dan'/></nodes><edges>\
         <edge id='0' source='0' target='1'/><edge id='1' source='1' target='2' weight='2.0'/>\
         <edge id='2' source='0' target='2'/><edge id='3' source='2' target='3'/></edges></graph></gexf>";
    // A yEd drawing, two of them in a group that has a name for when it is closed, too
    Format::Graphml, "<graphml xmlns:y='http://www.yworks.com/xml/graphml'><key for='node' id='d6' yfiles.type='nodegraphics'/>\
         <graph edgedefault='undirected' id='G'><node id='n0' yfiles.foldertype='group'><data key='d6'>\
         <y:GroupNode><y:NodeLabel>Team</y:NodeLabel></y:GroupNode><y:GroupNode><y:NodeLabel>Folder 1</y:NodeLabel>\
         </y:GroupNode></data><graph id='n0:'><node id='n0::n0'><data key='d6'><y:ShapeNode><y:NodeLabel>Ann\
         <y:LabelModel/></y:NodeLabel></y:ShapeNode></data></node><node id='n0::n1'><data key='d6'>\
         <y:NodeLabel>Bob</y:NodeLabel></data></node><edge source='n0::n0' target='n0::n1'><data key='d6'>\
         <y:EdgeLabel>knows</y:EdgeLabel></data></edge></graph></node><node id='n1'><data key='d6'><y:NodeLabel>Cid\
         </y:NodeLabel></data></node><node id='n2'><data key='d6'><y:NodeLabel>Dan</y:NodeLabel></data></node>\
         <edge source='n0::n1' target='n1'/><edge source='n0::n0' target='n1'/><edge source='n1' target='n2'/></graph></graphml>";
    // yEd's GML has groups as well
    Format::Gml, "graph [ node [ id 0 label \"Ann\" gid 4 ] node [ id 1 label \"Bob\" gid 4 ] node [ id 2 label \"Cid\" ] node [ id 3 \
         label \"Dan\" ] node [ id 4 label \"Team\" isGroup 1 ] edge [ source 0 target 1 ] edge [ source 1 target 2 ] edge [ \
         source 0 target 2 ] edge [ source 2 target 3 ] ]";
    Format::Graphviz, "graph G { subgraph cluster_0 { label = \"Team\"; Ann; Bob }\nAnn -- Bob -- Cid -- Ann\nCid -- Dan }";
};

#[test]
fn what_the_usual_tools_write_is_one_graph() {
    for (format, text) in PEOPLE {
        for text in [
            text.to_owned(),
            text.replace('\n', "\r\n"),
            format!("\u{feff}{text}"),
        ] {
            let read = read_text("people.txt", &text);
            let expected = ["Ann-Bob", "Ann-Cid", "Bob-Cid", "Cid-Dan"];
            assert_eq!(links(&read), expected, "{text}");
            let (graph, read) = read;
            assert_eq!((read.format, graph.peers()), (format, 4), "{text}");
            let left_out = read.doubled_links + read.self_loops + read.directed_links;
            assert_eq!(left_out, 0, "{text}");
        }
    }
}

#[test]
fn groups_are_communities() {
    for (_, text) in &PEOPLE[16..] {
        let (graph, _) = read_text("people", text);
        assert_eq!(graph.community_names(), ["Team", "none"], "{text}");
        assert_eq!(graph.communities(), [0, 0, 1, 1]);
    }
    // A group that an edge leads to is somebody.
    let text = "<graphml><graph><node id='g'><graph><node id='a'/></graph></node><node id='b'/><edge source='g' target='b'/></graph></graphml>";
    assert_eq!(links(&read_text("", text)), ["b-g"]);
}

#[test]
fn numbered_nodes_keep_their_order() {
    // A ring of five with a chord.
    let expected = ["1-2", "1-5", "2-3", "2-4", "3-4", "4-5"];
    for (file, text) in table! {
        "ring", "5 6\n2 5\n1 3 4\n2 4\n2 3 5\n1 4\n";
        "ring", "% weights of links\n5 6 001\n2 9 5 9\n1 9 3 9 4 9\n2 9 4 9\n2 9 3 9 5 9\n1 9 4 9\n\n";
        "ring.csv", "1,2\n1,5\n2,3\n2,4\n3,4\n4,5\n";
        "ring.mtx", "%%MatrixMarket matrix coordinate pattern symmetric\n5 5 6\n2 1\n5 1\n3 2\n4 2\n4 3\n5 4\n";
        "ring.csv", "from,to,weight\n1.0,2.0,3\n1.0,5.0,3\n2.0,3.0,3\n2.0,4.0,3\n3.0,4.0,3\n4.0,5.0,3\n";
        "ring.csv", "node A,node B\n1,2\n1,5\n2,3\n2,4\n3,4\n4,5\n";
        "ring.adjlist", "1 2 5\n2 3 4\n3 4\n4 5\n5\n";
        "ring", "1,2\n1,5\n2,3\n2,4\n3,4\n4 5\n";
        "ring", "1 2\t.5\n1 5\t.5\n2 3\t.5\n2 4\t.5\n3 4\t.5\n4 5\t2\n";
        "ring", "1 2\n1 5\n2 3\n2;4\n3 4\n4 5\n";
        "ring", "*vertices 5\n*matrix\n0 1 0 0 1\n1 0 1 1 0\n0 1 0 1 0\n0 1 1 0 1\n1 0 0 1 0\n";
    } {
        let read = read_text(file, text);
        assert_eq!(links(&read), expected, "{text}");
        assert_eq!(read.1.names, ["1", "2", "3", "4", "5"], "{text}");
    }
    // Not METIS, though the first row may state sizes and each number is a node.
    for (text, expected) in [
        (
            "5 4\n4 3\n3 2\n2 1\n1 5\n",
            &["1-2", "1-5", "2-3", "3-4", "4-5"][..],
        ),
        ("4 3\n2 3\n1 3\n1 2\n", &["1-2", "1-3", "2-3", "3-4"]),
    ] {
        let read = read_text("e", text);
        assert_eq!(links(&read), expected, "{text}");
        let note = "line 1 counts as a link: delete it if it states the sizes";
        assert_eq!(read.1.notes, [note]);
    }
    // Leaves have no rows of their own.
    let tree = read_text("tree.adjlist", "1 2 3\n2 4 5\n3 6 7\n").0;
    assert_eq!((tree.peers(), tree.links()), (7, 6));
    // Weights here and there, several separators; one link each.
    let mixed = "# Nodes: 4\n10\t2\r\n2 7 0.5\n\n% community of words\n7,10\n3\n";
    let edges: Vec<_> = read_text("e", mixed).0.edges().collect();
    assert_eq!(edges, [(0, 2), (0, 3), (2, 3)]);
    assert_eq!(read_text("e", "1 0 3\n2 0 1\n3 0 2\n").0.links(), 3);
    let bits = read_text("m.txt", "0 1 1\n1 0 1\n1 1 0\n");
    assert_eq!((bits.0.peers(), bits.0.links()), (3, 3));
    assert_eq!(read_text("e.txt", "0 1 5\n1 2 3\n0 2 4\n").0.links(), 3);
}

#[test]
fn what_is_left_out_is_said() {
    let text = "digraph { a -> b; b -> a; a -> b; c -> c; b -> c }";
    let (graph, reading) = read_text("d.dot", text);
    assert_eq!(graph.links(), 2);
    assert_eq!(
        reading.to_string(),
        "Graphviz, 3 nodes, 2 links; 5 directed links taken both ways; 1 self-loop left out; 1 doubled link left out"
    );
    let said = |text: &str| read_text("x.csv", text).1.to_string();
    assert!(said("Person A,Person B\nAnn,Bob\nBob,Cid\n").contains("line 1 counts as data"));
    let nodes = said("Id,Label,modularity_class\n4,Ann,1\n5,Bob,2\n");
    assert!(nodes.contains("2 nodes, 0 links; a table of nodes"));
    let alike = said("Ann,Bob\nBob,Cid\nann.,Cid\n");
    assert!(alike.ends_with("; `Ann` and `ann.` count as two nodes"));
    let parted = said("Ann,Bob\nBob,Cid\nAnn,Cid\nCid Dan\nNew York\n");
    let note = "; `Cid Dan` in line 4 counts as one node, without links";
    assert!(parted.ends_with(note), "{parted}");
    assert!(said("Ann,Bob\nBob,Cid\nNew York\n").ends_with("4 nodes, 2 links"));
    let western = read("w", b"Z\xfcrich,Bern\n").unwrap().1;
    assert_eq!(western.names, ["Zürich", "Bern"]);
    assert!(western.notes[0].contains("windows-1252"));
}

#[test]
fn a_table_of_nodes_names_those_of_a_table_of_links() {
    let nodes = "Id;Label;timeset;modularity_class\n7;Ann;;1\n8;Bob;;1\n9;Cid;;2\n";
    let links = "Source;Target;Type;Id;Label;Weight\n9;8;Directed;0;;1,5\n8;7;Directed;1;;1\n7;10;Directed;2;;1\n";
    let nodes = Nodes::read(nodes.as_bytes()).unwrap();
    let (graph, reading) = nodes.link(links.as_bytes()).unwrap();
    assert_eq!(reading.names, ["Ann", "Bob", "Cid", "10"]);
    assert_eq!(graph.community_names(), ["1", "2", "none"]);
    assert_eq!(graph.edges().collect::<Vec<_>>(), [(0, 1), (0, 3), (1, 2)]);
    let note = "1 of the nodes are not in the table of nodes";
    assert_eq!(reading.notes, [note]);
    assert!(Nodes::read(links.as_bytes()).is_err());
}

#[test]
fn a_text_that_may_be_two_graphs_is_not_guessed() {
    // Weights, or second neighbours?
    let text = "1 2 3\n2 3 4\n3 4 1\n4 1 2\n";
    let asked = problem("ring.txt", text);
    assert!(asked.contains(".edgelist or .adjlist"), "{asked}");
    assert_eq!(read_text("ring.edgelist", text).0.links(), 4);
    assert_eq!(read_text("ring.adjlist.gz", text).0.links(), 6);
    let asked = read_as(Format::AdjacencyList, text.as_bytes()).unwrap();
    assert_eq!(asked.0.links(), 6);
}

#[test]
fn errors_name_the_line_and_the_remedy() {
    for (text, expected) in table! {
        "1 2\n1 2 3 4\n", "line 2: invalid edge `1 2 3 4`";
        "1;2\n2;3\n3,4\n", "line 3: `3,4` has another separator";
        "a,b,c\nb,a,d\nb,c\n", "line 1: invalid edge `a b c`";
        "source,target,weight\na,b,1\nTotal,,6\n", "line 3: `Total` is linked to nothing";
        "a,1.23457E+11\nb,1.23457E+11\n", "line 1: `1.23457E+11` is a number that a spreadsheet";
        " \r\n", "line 1: the file is empty";
        ",Ann,Bob\nAnn,0,1\nBob,x,0\n", "line 3: no row of an adjacency matrix";
        ",Ann,Bob\nBob,0,1\nAnn,1,0\n", "line 2: no row of an adjacency matrix";
        "{\"nodes\": []}", "line 1: cannot read JSON";
        "*Vertices 2\n1 a\n3 b\n", "line 3: invalid vertex `3`: expected a number from 1 to 2";
        "*Vertices 9999999\n", "line 1: 9999999 nodes are too many";
        "graph [ node [ id 1 ]\n edge [ source 1 target 2 ] ]", "line 2: a link names node `2`";
        "graph [\n node [ label \"x\" ]\n]", "line 2: a node without `id`";
        "graph [ node [ id 1 ]", "line 1: the file ends before its last ]";
        "graph {\n a -- b\n", "line 3: the file ends before its last }";
        "graph {\n a -- ]\n}", "line 2: `]` stands where a node should";
        "graph { \"a -- b }", "line 1: a quote is never closed";
    } {
        let problem = problem("x", text);
        assert!(problem.starts_with(expected), "{problem}");
    }
    let long_name = problem("x", &"x".repeat(300));
    assert!(long_name.contains("at most 256 bytes"), "{long_name}");
    let deep = format!("graph {{ {}", "{".repeat(100_000));
    assert!(problem("x", &deep).contains("too deep"));
}

#[test]
fn what_is_written_is_read_again() {
    let graph = sample();
    let lonely = Graph::new(vec![0, 1, 0], vec![]).unwrap();
    for graph in [graph, lonely] {
        for (file, text) in [
            ("g.txt", edge_list::write(&graph)),
            ("g.graphml", graphml::write(&graph)),
        ] {
            assert_eq!(read_text(file, &text).0, graph);
        }
        let again = edge_list::read(edge_list::write(&graph).as_bytes());
        assert_eq!(again.as_ref(), Ok(&graph));
        let again = graphml::read(graphml::write(&graph).as_bytes());
        assert_eq!(again, Ok(graph));
    }
}

proptest! {
    #[test]
    fn damaged_files_are_read_or_refused(
        which in 0..PEOPLE.len(), cut in 0usize..40, at in 0usize..3000, bytes in "\\PC{0,2}|[\\[\\]{}\"<>;,*\n ]",
    ) {
        let mut text = PEOPLE[which].1.to_owned();
        let at = text.floor_char_boundary(at % text.len());
        text.insert_str(at, &bytes);
        text.truncate(text.floor_char_boundary(text.len().saturating_sub(cut)));
        let _ = read("x", text.as_bytes());
        let _ = read_as(PEOPLE[which].0, text.as_bytes());
    }

    #[test]
    fn any_bytes_are_read_or_refused(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        let _ = read("x", &bytes);
        for (format, ..) in FORMATS {
            let _ = read_as(format, &bytes);
        }
    }

    #[test]
    fn any_edge_list_comes_back(text in "([ab0-9#%,;\" -]{0,8}\n){0,8}") {
        if let Ok(graph) = edge_list::read(text.as_bytes()) {
            let again = edge_list::read(edge_list::write(&graph).as_bytes()).unwrap();
            prop_assert_eq!(again, graph);
        }
    }
}

#[test]
fn a_count_above_an_edge_list_is_no_node() {
    for text in [
        "3\n0 1\n1 2\n",
        "3\r\n1,2\r\n2,3\r\n",
        "# ring\n3\na b\nb c\n",
    ] {
        let (graph, reading) = super::read("ring.edges", text.as_bytes()).unwrap();
        assert_eq!((graph.peers(), graph.links()), (3, 2), "{text}");
        assert!(
            reading.to_string().contains("as the number of nodes"),
            "{reading}"
        );
    }
    let (graph, reading) = super::read("ring.edges", b"7\n0 1\n1 2\n").unwrap();
    assert_eq!(graph.peers(), 4);
    assert!(
        reading.to_string().contains("line 1 counts as a node"),
        "{reading}"
    );
}
