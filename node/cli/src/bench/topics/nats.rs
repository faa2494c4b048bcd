//! As much of NATS's text protocol as requests to JetStream take.

use serde_json::Value;
use std::io;
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufStream},
    net::TcpStream,
};

pub struct Connection {
    socket: BufStream<TcpStream>,
    inbox: String,
}

impl Connection {
    pub async fn open(port: u16) -> io::Result<Connection> {
        let socket = TcpStream::connect(("127.0.0.1", port)).await?;
        socket.set_nodelay(true)?;
        let inbox = format!("_INBOX.{port}.{}", socket.local_addr()?.port());
        let mut socket = BufStream::new(socket);
        let greeting = format!(
            "CONNECT {{\"verbose\":false,\"headers\":true,\"no_responders\":true}}\r\nSUB {inbox} 1\r\n"
        );
        socket.write_all(greeting.as_bytes()).await?;
        Ok(Connection { socket, inbox })
    }

    /// Sends a request. A stream stores one message of each id.
    pub async fn send(&mut self, subject: &str, id: &str, body: &[u8]) -> io::Result<()> {
        let headers = format!("NATS/1.0\r\nNats-Msg-Id: {id}\r\n\r\n");
        let head = format!(
            "HPUB {subject} {} {} {}\r\n{headers}",
            self.inbox,
            headers.len(),
            headers.len() + body.len()
        );
        self.socket
            .write_all(&[head.as_bytes(), body, b"\r\n"].concat())
            .await
    }

    pub async fn answer(&mut self) -> io::Result<Value> {
        loop {
            self.socket.flush().await?;
            let mut line = String::new();
            self.socket.read_line(&mut line).await?;
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                ["INFO", ..] => {}
                ["PING"] => self.socket.write_all(b"PONG\r\n").await?,
                ["MSG", .., length] => {
                    let mut body = vec![0; length.parse::<usize>().map_err(io::Error::other)? + 2];
                    self.socket.read_exact(&mut body).await?;
                    return Ok(serde_json::from_slice(&body)?);
                }
                _ => return Err(io::Error::other(format!("nats-server said {line:?}"))),
            }
        }
    }

    /// Asks something about streams.
    pub async fn ask(&mut self, what: &str, body: Value) -> io::Result<Value> {
        self.send(
            &format!("$JS.API.STREAM.{what}"),
            "",
            body.to_string().as_bytes(),
        )
        .await?;
        self.answer().await
    }
}
