//! `hamlet-lab graph` as a user runs it.

use crate::lab::Lab;
use serde_json::{Value, json};

fn measures(lab: &Lab, graph: &str) -> Value {
    let (measured, _) = lab.run(&format!("graph measure {graph} --json -"));
    serde_json::from_str(&measured).unwrap()
}

#[test]
fn a_graph_survives_its_files() {
    let lab = Lab::new();
    let made = "caveman:degree=6,between=0.05 --peers 120 --communities 3 --seed 4";
    let direct = measures(&lab, made);
    assert_eq!(direct["communities"], 3);
    let diameter = &direct["diameter"];
    assert_eq!(diameter["at_least"], diameter["at_most"]);
    for file in ["cave.txt", "cave.graphml"] {
        lab.run(&format!("graph generate {made} -o {file}"));
        let mut read = measures(&lab, file);
        let told = read.as_object_mut().unwrap().remove("file").unwrap();
        assert_eq!(
            (&told["nodes"], &told["self_loops"]),
            (&json!(120), &json!(0))
        );
        assert_eq!(read, direct, "{file}");
    }
    lab.run("graph draw cave.graphml --mark unsupported -o cave.svg");
    let circles = lab.read("cave.svg").matches("<circle").count();
    assert_eq!(circles, 120 + 3);
}

#[test]
fn nodes_keep_their_names() {
    let lab = Lab::new();
    let cities = "New York,Boston\nNew York,Chicago\nBoston,Chicago\n";
    lab.write("cities.csv", cities);
    let cities = measures(&lab, "cities.csv");
    assert_eq!((&cities["peers"], &cities["links"]), (&json!(3), &json!(3)));
    let names = json!(["New York", "Boston", "Chicago"]);
    assert_eq!(cities["file"]["names"], names);
    let (told, said) = lab.run("graph measure cities.csv");
    assert!(told.contains("0 New York, 1 Boston, 2 Chicago"), "{told}");
    assert_eq!(said, "cities.csv: edge list, 3 nodes, 3 links\n");
    let (svg, _) = lab.run("graph draw cities.csv");
    let is_named = svg.contains("<title>0: New York</title>") && svg.contains(">Boston</text>");
    assert!(is_named, "{svg}");

    // One text, two graphs.
    lab.write("ring.txt", "1 2 3\n2 3 4\n3 4 1\n4 1 2\n");
    assert!(!lab.output("graph measure ring.txt").status.success());
    for (format, links) in [("adjacency-list", 6), ("edge-list", 4)] {
        let ring = measures(&lab, &format!("ring.txt --from {format}"));
        assert_eq!(ring["links"], links);
    }
}

#[cfg(target_os = "linux")]
#[test]
fn ctrl_c_prints_what_is_known_so_far() {
    let lab = Lab::new();
    let graph = "watts-strogatz:degree=4,rewire=0.001 --peers 200000";
    let words = format!("graph measure {graph} --searches 1000000 --json out.json");
    let child = crate::lab::spawn(lab.command(&words));
    // Two seconds of processor time, in ticks: the graph is made by then, however busy the machine is.
    let user_ticks = || {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", child.id())).unwrap();
        assert!(!stat.contains(") Z "), "it ended early");
        stat.split(' ').nth(13).unwrap().parse::<u64>().unwrap()
    };
    while user_ticks() < 200 {
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
    let told = String::from_utf8(crate::lab::interrupt(child).stdout).unwrap();
    assert!(told.contains("peers                   200000"), "{told}");
    assert_eq!(lab.json("out.json")["links"], 400_000);
}

#[test]
fn mistakes_end_with_a_remedy() {
    let lab = Lab::new();
    lab.write("broken.graphml", "<graphml>\n<graph>\n<node/>");
    lab.write("broken.txt", "1 2\n1 2 3 4\n");
    lab.refuses(
        "
graph measure cavemen => there is no file of this name
graph measure broken.graphml => broken.graphml, line 3
graph measure broken.txt => broken.txt, line 2
graph measure planted --communities 0 => ask for 1 to 1000
graph draw regular --peers 20000 => draw at most
graph generate regular -o no/such/folder/file => cannot write no/such/folder/file",
    );
}
