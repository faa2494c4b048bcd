//! Appends words to a topic, and prints all that it holds: `cargo run --example topic -- FOLDER WORD…`.
//!
//! The first run creates a closed network of one member in the folder.

use hamlet_node::{NewNetwork, NewTopic, Node, Record};
use std::{env, error::Error, path::Path};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = env::args().skip(1);
    let folder = arguments.next().ok_or("usage: topic FOLDER WORD…")?;
    let builder = Node::builder(&folder);
    let node = match tokio::fs::try_exists(Path::new(&folder).join("genesis.toml")).await? {
        true => builder.open().await?,
        false => builder.create(NewNetwork::closed()).await?,
    };

    let words = node.create_topic("words", NewTopic::log()).await?;
    let end = words.append(arguments.map(Record::new)).await?.end;
    let mut next = 0;
    while next < end {
        for record in words.read(next).await? {
            let value = record.value.unwrap_or_default();
            println!("{} {}", record.offset, String::from_utf8_lossy(&value));
            next = record.offset + 1;
        }
    }
    node.shutdown().await;
    Ok(())
}
