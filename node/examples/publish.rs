//! Creates a network, and publishes a video in it: `cargo run --example publish -- FOLDER [FILE]`.
//!
//! Without a file it publishes the bundled clip. The example `watch` takes the address that it prints.

use hamlet_node::{NewNetwork, Node};
use std::{env, error::Error, path::Path};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = env::args().skip(1);
    let folder = arguments.next().ok_or("usage: publish FOLDER [FILE]")?;
    let builder = Node::builder(&folder);
    let node = match tokio::fs::try_exists(Path::new(&folder).join("genesis.toml")).await? {
        true => builder.open().await?,
        false => builder.create(NewNetwork::open()).await?,
    };
    println!("{}", node.join_address()?);

    let publisher = node.publisher();
    let publishing = async {
        match arguments.next() {
            Some(file) => publisher.publish_source(file).await,
            None => publisher.publish_clip().await,
        }
    };
    tokio::select! {
        published = publishing => eprintln!("published {} segments", published?.segments),
        interrupted = tokio::signal::ctrl_c() => interrupted?,
    }
    node.shutdown().await;
    Ok(())
}
