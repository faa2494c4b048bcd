//! Options of TCP sockets that carry live video.

use tokio::net::TcpStream;

/// Asks for BBR, which tolerates random loss, and keeps unsent data with the application, which can still drop or reorder it.
/// Where the system has or allows neither, its defaults hold.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables))]
pub(crate) fn tune_for_live(socket: &TcpStream) {
    #[cfg(target_os = "linux")]
    {
        const UNSENT_BYTES: u32 = 16 << 10;
        let socket = socket2::SockRef::from(socket);
        let results = [
            socket.set_tcp_congestion(b"bbr"),
            socket.set_tcp_notsent_lowat(UNSENT_BYTES),
        ];
        for error in results.into_iter().filter_map(Result::err) {
            tracing::debug!(%error, "the system refuses BBR or TCP_NOTSENT_LOWAT");
        }
    }
}
