//! Nodes that stand in for each other. Clients go on only at brokers that they were told of, and the members of a group
//! have to meet at one: so all name the first that answers. Any of them can serve any record meanwhile.

use std::{
    io,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::{sleep, timeout},
};

const LOOK: Duration = Duration::from_millis(500);
const PATIENCE: Duration = Duration::from_secs(2);
/// A request for the versions. A tunnel takes connections even when nobody is behind it.
const GREETING: [u8; 14] = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 0, 0xff, 0xff];

pub struct Brokers {
    /// Their places are their ids.
    pub all: Vec<SocketAddr>,
    own: usize,
    leader: AtomicUsize,
}

impl Brokers {
    pub fn new(own: SocketAddr, others: &[SocketAddr]) -> Brokers {
        let mut all = [&[own], others].concat();
        all.sort_unstable();
        all.dedup();
        Brokers {
            own: all.partition_point(|other| *other < own),
            all,
            leader: AtomicUsize::new(0),
        }
    }

    pub fn leader(&self) -> usize {
        self.leader.load(Ordering::Relaxed)
    }

    pub fn leads(&self) -> bool {
        self.leader() == self.own
    }

    /// Keeps looking who leads.
    pub async fn watch(self: Arc<Self>) {
        loop {
            let mut first = 0;
            while first < self.own
                && !matches!(timeout(PATIENCE, greet(self.all[first])).await, Ok(Ok(_)))
            {
                first += 1;
            }
            self.leader.store(first, Ordering::Relaxed);
            sleep(LOOK).await;
        }
    }
}

async fn greet(broker: SocketAddr) -> io::Result<u32> {
    let mut socket = TcpStream::connect(broker).await?;
    socket.write_all(&GREETING).await?;
    socket.read_u32().await
}
