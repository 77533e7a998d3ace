//! Hosts in network namespaces on one bridge, whose cables a test can pull.

use std::process::Command;

const INSIDE: &str = "PEER_RING_TEST_IN_NAMESPACES";

/// The subnet 10.10.0.0/16, in which the test itself is 10.10.0.1.
pub struct Subnet(());

impl Subnet {
    /// Runs the calling test again, in namespaces of its own. Only that run gets the subnet.
    pub fn enter() -> Option<Self> {
        if std::env::var_os(INSIDE).is_some() {
            run("mount -t tmpfs tmpfs /run; ip link set lo up; ip link add name hub type bridge");
            run("ip address add 10.10.0.1/16 dev hub; ip link set hub up");
            return Some(Self(()));
        }
        let mut again = Command::new("unshare");
        again.args(["--map-root-user", "--net", "--mount"]).arg(std::env::current_exe().unwrap());
        again
            .args(["--ignored", "--exact", std::thread::current().name().unwrap()])
            .env(INSIDE, "1");
        let output = again.output().unwrap();
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.success() && said.contains("1 passed"), "{said}");
        None
    }

    /// A command that runs `program` on the new host 10.10.0.`host`.
    pub fn host(&self, host: usize, program: &str) -> Command {
        run(&format!(
            "ip netns add h{host}; ip link add name h{host} type veth peer name eth0 netns h{host}
            ip link set h{host} master hub up; ip -n h{host} link set lo up
            ip -n h{host} address add 10.10.0.{host}/16 dev eth0; ip -n h{host} link set eth0 up"
        ));
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &format!("h{host}"), program]);
        command
    }

    /// Silently drops what `host` sends to the other hosts and they to it. The test still reaches it.
    pub fn cut(&self, host: usize, others: &[usize]) {
        for (from, to) in others.iter().flat_map(|other| [(host, *other), (*other, host)]) {
            run(&format!(
                "ip -n h{from} neigh replace 10.10.0.{to} lladdr 02:00:00:00:00:01 dev eth0"
            ));
        }
    }

    pub fn heal(&self, host: usize, others: &[usize]) {
        for (from, to) in others.iter().flat_map(|other| [(host, *other), (*other, host)]) {
            run(&format!("ip -n h{from} neigh delete 10.10.0.{to} dev eth0"));
        }
    }
}

fn run(script: &str) {
    assert!(Command::new("sh").args(["-ec", script]).status().unwrap().success(), "{script}");
}
