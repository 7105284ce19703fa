//! A node's notifications to its supervisors. A mock systemd socket receives the ready, watchdog
//! and stopping messages. A load balancer learns of a shutdown while the node still serves.

use crate::support::cluster::until;
use crate::support::{self, NodeServer};
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

/// A timeout that only a hung operation reaches.
const SOON: Duration = Duration::from_secs(30);

/// Waits for the notification `wanted`, and returns the messages that preceded it.
fn receive(socket: &UnixDatagram, wanted: &str) -> Vec<String> {
    let mut before = Vec::new();
    let mut packet = [0; 4096];
    loop {
        let length = socket
            .recv(&mut packet)
            .unwrap_or_else(|error| panic!("no {wanted} but {before:?}: {error}"));
        let news = String::from_utf8(packet[..length].to_vec()).unwrap();
        if news.lines().any(|line| line == wanted) {
            return before;
        }
        before.push(news);
    }
}

#[test]
fn systemd_hears_that_a_node_is_ready_lives_and_stops() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    socket.set_read_timeout(Some(SOON)).unwrap();
    let variables = [
        ("NOTIFY_SOCKET", path.to_str().unwrap()),
        ("WATCHDOG_USEC", "300000"),
    ];
    let server = NodeServer::try_start_in(&folder.path().join("data"), &[], &variables).unwrap();

    let before = receive(&socket, "READY=1");
    assert!(
        before.iter().all(|news| news.starts_with("STATUS=")),
        "no sign of life counts before: {before:?}"
    );
    for _ in 0..3 {
        receive(&socket, "WATCHDOG=1");
    }
    server.signal("TERM");
    receive(&socket, "STOPPING=1");
    assert!(server.wait().success());
}

#[test]
fn a_load_balancer_hears_that_a_node_stops_while_it_still_serves() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(&folder.path().join("data"), &["--shutdown-notice-ms=3s"]);
    let client = support::client();
    let url = server.url.clone();
    assert_eq!(support::get(&client, &format!("{url}/v1/ready")).0, 200);
    server.signal("TERM");
    until("it is not ready", || {
        match support::get(&client, &format!("{url}/v1/ready")) {
            (503, _) => Ok(()),
            (status, said) => Err(format!("{status} {said}")),
        }
    });
    // A new connection is served as well.
    assert_eq!(
        support::get(
            &support::client(),
            &format!("{url}/v1/query?subject=a%3A%2F%2Fb")
        )
        .0,
        200
    );
    assert!(server.wait().success());
}
