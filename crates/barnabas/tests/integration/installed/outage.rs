//! Tests what a controller reports while the quorum has no majority.

use std::io::{self, Read, Write};
use std::net::TcpStream;

use super::user::{User, unused_ports, wait_until};

fn get_ready(port: u16) -> io::Result<String> {
    let mut socket = TcpStream::connect(("127.0.0.1", port))?;
    socket.write_all(b"GET /ready HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
    let mut answer = String::new();
    socket.read_to_string(&mut answer)?;
    Ok(answer)
}

#[test]
fn a_controller_without_a_majority_warns_and_is_not_ready() {
    let (user, first) = (User::new(), unused_ports());
    let [one, two, http] = [first, first + 1, first + 2];
    for (id, port) in [(1, one), (2, two)] {
        let text = format!(
            "process.roles=controller\nnode.id={id}\ncontroller.quorum.voters=1@127.0.0.1:{one},2@127.0.0.1:{two}\n\
             listeners=CONTROLLER://127.0.0.1:{port}\ncontroller.listener.names=CONTROLLER\nlog.dirs=data-{id}\n\
             controller.quorum.fetch.timeout.ms=500\ncontroller.quorum.election.timeout.ms=300\n"
        );
        std::fs::write(user.path(&format!("{id}.properties")), text).unwrap();
        user.run(0, &format!("barnabas storage format -t MkU3OEVBNTcwNTJENDM2Qg -c {id}.properties"));
    }
    let wait_for = |status: &str, line: &str| {
        wait_until(|| get_ready(http).is_ok_and(|answer| answer.starts_with(&format!("HTTP/1.1 {status}"))));
        wait_until(|| user.read(&format!("{one}.out")).contains(line));
    };
    let watched =
        format!("barnabas server 1.properties --override barnabas.metrics.listener=127.0.0.1:{http}");
    let _watched = user.launch(&watched, one);
    let other = user.launch("barnabas server 2.properties", two);
    wait_for("200", "is ready");
    drop(other);
    wait_for("503", "has reached no active controller");
    let _other = user.launch("barnabas server 2.properties", two);
    wait_for("200", "active controller again");
}
