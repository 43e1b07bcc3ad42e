//! Pings over a raw socket. The standard library has no type for those, so it passes as UDP's.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};

use rustix::net::{AddressFamily, SocketFlags, SocketType, bind, ipproto, socket_with};

use super::Ping;

pub(super) struct Icmp(UdpSocket);

/// The socket is connected, so that strangers' packets cannot fill its buffer.
pub(super) fn open(own: Ipv4Addr, other: Ipv4Addr) -> io::Result<Icmp> {
    let flags = SocketFlags::NONBLOCK | SocketFlags::CLOEXEC;
    let socket = socket_with(AddressFamily::INET, SocketType::RAW, flags, Some(ipproto::ICMP))?;
    bind(&socket, &SocketAddrV4::new(own, 0))?;

    let socket = UdpSocket::from(socket);
    socket.connect((other, 0))?;
    Ok(Icmp(socket))
}

/// Returns this process's echo request. Source: RFC 792.
fn request() -> [u8; 8] {
    // The sequence number is the complement of the identifier, so the checksum is constant.
    let [_, _, high, low] = std::process::id().to_be_bytes();
    [8, 0, 0xf7, 0xff, high, low, !high, !low]
}

impl Ping for Icmp {
    fn send(&mut self) {
        // A request that cannot be sent is one without an answer.
        let _ = self.0.send(&request());
    }

    fn count_answers(&mut self) -> usize {
        // An answer has the type 0, after 20 bytes of IP's header.
        let mut packet = [0_u8; 28];
        let is_answer = |_| {
            self.0.recv(&mut packet).ok()?;
            Some(packet[20] == 0 && packet[24..] == request()[4..])
        };
        (0..1000).map_while(is_answer).filter(|it| *it).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_kernel_answers_once() {
        let mut ping = open(Ipv4Addr::LOCALHOST, Ipv4Addr::LOCALHOST).expect("NOT RUN: needs root");
        ping.send();
        ennead_host::clock::pause_for(std::time::Duration::from_millis(200)).await;
        assert_eq!([ping.count_answers(), ping.count_answers()], [1, 0]);
    }
}
