//! A command replaces only the files that were named as its outputs, and never an input.

use crate::lab::Lab;
use std::fs;

const TABLE: &str = "x,y\n1,2\n2,4\n3,6\n4,8\n5,10\n6,12\n7,14\n8,16\n9,18\n10,20\n";
const LEARN: &str = "learn --data t.csv --label y --rounds 2";
const WORLD: &str = "--peers 8 --seconds 1 --rate 50kbit --signer simulated";

#[cfg(unix)]
#[test]
fn an_input_is_no_output_by_any_path() {
    let lab = Lab::new();
    let video = [[0x47; 188]; 3].concat();
    let files = [
        ("t.csv", TABLE.as_bytes()),
        ("run.toml", b"data = 't.csv'\nlabel = 'y'\n"),
        ("world.toml", b"peers = 8\nseconds = 1\n"),
        ("ring.txt", b"0 1\n1 2\n2 0\n"),
        ("show.ts", &video),
    ];
    files.iter().for_each(|(name, it)| lab.write(name, it));
    fs::create_dir(lab.path("sub")).unwrap();
    fs::hard_link(lab.path("t.csv"), lab.path("hard")).unwrap();
    for (target, link) in [("t.csv", "soft"), ("new", "dangling")] {
        std::os::unix::fs::symlink(target, lab.path(link)).unwrap();
    }
    lab.run(&format!("{LEARN} --save models"));
    let models = fs::read(lab.path("models")).unwrap();
    lab.refuses(&format!(
        "{LEARN} --report t.csv => --report would replace t.csv | name another file
        {LEARN} --csv sub/../t.csv => --csv would replace
        {LEARN} --json hard => --json would replace hard
        {LEARN} --save soft => --save would replace soft
        {LEARN} --json new --csv ./new => would replace | the file of --json
        {LEARN} --json new --csv dangling => would replace | the file of --json
        {LEARN} --save new --json new.state => would replace | the file of --json
        {LEARN} --json show.ts => is a video
        learn run.toml --json t.csv => --json would replace t.csv
        learn run.toml --json run.toml => the scenario
        sweep run.toml --vary rounds=1~2 --json t.csv => --json would replace t.csv
        report models -o models => --output would replace
        report models -o t.csv => --output would replace
        predict models --json models => the models
        graph generate ring.txt -o ring.txt => --output would replace
        graph measure ring.txt --json ring.txt => --json would replace
        simulate world.toml --json world.toml => the scenario
        simulate {WORLD} --learn t.csv --label y --report soft => would replace
        simulate {WORLD} --tables sub --json sub/peers.csv => would replace
        shrink world.toml --save world.toml => the scenario
        grid world.toml --vary loss=0 --keep new --json new => the file of --keep
        hunt --save new --json new => the file of --save"
    ));
    for (name, before) in files.into_iter().chain([("models", &models[..])]) {
        assert_eq!(fs::read(lab.path(name)).unwrap(), before, "{name}");
    }
    assert!(!lab.path("new").exists());
    // What is named is replaced, and a device takes any number of outputs.
    lab.run(&format!(
        "{LEARN} --save models --json /dev/null --csv /dev/null"
    ));
}

#[test]
fn files_that_nobody_named_stay() {
    let lab = Lab::new();
    lab.write("t.csv", TABLE);
    fs::create_dir(lab.path("sweep.json.state")).unwrap();
    let mine = ["x.json", "models.new", "report.html", "peers.csv"];
    let in_the_way = ["models.state", "sweep.json.state/0-1.toml"];
    (mine.iter().chain(&in_the_way)).for_each(|name| lab.write(name, "mine"));

    let (_, said) = lab.run("compare --peers 4 --seconds 22 --protocols rotor --report x.html");
    assert!(
        said.contains("x.1.json") && lab.json("x.1.json").is_object(),
        "{said}"
    );
    let (_, said) = lab.run(&format!("{LEARN} --save models"));
    assert!(said.contains("models.state.1"), "{said}");
    lab.run("sweep --data t.csv --label y --vary rounds=1~2 --json sweep.json");
    let (printed, _) = lab.run("report models");
    assert!(printed.contains("report.1.html") && lab.read("report.1.html").contains("<h1>"));
    lab.refuses(&format!(
        "simulate {WORLD} --tables . => peers.csv | another folder"
    ));
    for name in mine
        .iter()
        .chain(&["models.state.1", "sweep.json.state.1/0-1.toml"])
    {
        assert_eq!(lab.read(name), "mine", "{name}");
    }
    // Its own tables are replaced.
    for _ in 0..2 {
        lab.run(&format!("simulate {WORLD} --tables raw"));
    }
}
