//! Pings over a raw socket. The standard library has no type for those, so it passes as UDP's.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};

use rustix::net::{AddressFamily, SocketFlags, SocketType, bind, ipproto, socket_with};

/// The socket is connected, so that strangers' packets cannot fill its buffer.
pub(super) fn open(own: Ipv4Addr, other: Ipv4Addr) -> io::Result<UdpSocket> {
    let flags = SocketFlags::NONBLOCK | SocketFlags::CLOEXEC;
    let socket = socket_with(AddressFamily::INET, SocketType::RAW, flags, Some(ipproto::ICMP))?;
    bind(&socket, &SocketAddrV4::new(own, 0))?;

    let socket = UdpSocket::from(socket);
    socket.connect((other, 0))?;
    Ok(socket)
}

/// Returns how many answers have arrived, and sends a request. Source: RFC 792.
pub(super) fn exchange(socket: &UdpSocket) -> usize {
    // The sequence number is the complement of the identifier, so the checksum is constant.
    let [_, _, high, low] = std::process::id().to_be_bytes();
    let request = [8, 0, 0xf7, 0xff, high, low, !high, !low];

    // An answer has the type 0, after 20 bytes of IP's header.
    let mut packet = [0_u8; 28];
    let is_answer = |_| {
        socket.recv(&mut packet).ok()?;
        Some(packet[20] == 0 && packet[24..] == request[4..])
    };
    let answers = (0..1000).map_while(is_answer).filter(|it| *it).count();

    // A request that cannot be sent is one without an answer.
    let _ = socket.send(&request);
    answers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_kernel_answers_once() {
        let socket = open(Ipv4Addr::LOCALHOST, Ipv4Addr::LOCALHOST).expect("NOT RUN: needs root");
        assert_eq!(exchange(&socket), 0);
        ennead_host::clock::pause_for(std::time::Duration::from_millis(200)).await;
        assert_eq!(exchange(&socket), 1);
    }
}
