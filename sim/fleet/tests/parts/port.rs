//! Ports of a host.

use fleet::port::{Port, Ports};

#[test]
fn a_port_is_free_again_when_its_socket_is_gone() {
    let mut ports = Ports::default();
    let port: Port = "4789/udp".parse().unwrap();
    let held = ports.open(port).unwrap();

    assert!(ports.open(port).is_none());
    assert!(ports.open("4789".parse().unwrap()).is_some());
    drop(held);
    assert!(ports.open(port).is_some());
}

#[test]
fn ports_use_port_slash_protocol_notation() {
    let port: Port = "443".parse().unwrap();

    assert_eq!(port.to_string(), "443/tcp");
    assert!("443/sctp".parse::<Port>().is_err());
    assert!("70000".parse::<Port>().is_err());
}
