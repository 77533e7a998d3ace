//! Validation that depends on the machine: addresses that are not local, and directories that the
//! user cannot access.

use std::io::{self, ErrorKind};
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;

use rustix::fs::{Access, access, statvfs};
use tokio::net::TcpSocket;

use super::NodeConfig;
use super::discovery::DiscoverySection;
use super::problem::{ConfigProblem, ConfigProblems};

/// Directories in which only the kernel can create files, regardless of permissions.
const OF_THE_SYSTEM: [&str; 2] = ["/proc", "/sys"];

/// Checks what startup needs, without changing anything.
///
/// # Errors
/// [`ConfigProblems`] lists everything that would make startup fail, except resources currently in
/// use.
pub fn check(config: &NodeConfig) -> Result<(), ConfigProblems> {
    let failed = not_bound(config).filter(|(.., error)| error.kind() != ErrorKind::AddrInUse);
    let mut found: Vec<_> = failed
        .map(|(field, address, error)| {
            let problem = format!("cannot listen on {address}: {error}");
            ConfigProblem { field: field.to_owned(), problem }
        })
        .collect();
    found.extend(problem("data.directory", config.data.directory.as_deref()));
    ConfigProblems::of(found)
}

/// Warns about ports in use, possibly by this same node, and about an unusable flight directory,
/// which does not prevent the node from running.
pub fn doubts(config: &NodeConfig) -> Vec<ConfigProblem> {
    let taken = not_bound(config).filter(|(.., error)| error.kind() == ErrorKind::AddrInUse);
    let taken = taken.map(|(field, address, _)| {
        let problem =
            format!("{address} is in use: if another process holds it, this node cannot start");
        ConfigProblem { field: field.to_owned(), problem }
    });
    taken.chain(problem("flight.directory", config.flight.directory.as_deref())).collect()
}

/// The listen addresses that cannot be bound, each with its field.
fn not_bound(config: &NodeConfig) -> impl Iterator<Item = (&'static str, SocketAddr, io::Error)> {
    let listen = &config.listen;
    let gossip = config.discovery.as_ref().and_then(DiscoverySection::gossip);
    let addresses: [(_, _, Bind); 6] = [
        ("listen.peers", Some(listen.peers), bind),
        ("listen.resp", listen.resp, bind),
        ("listen.http", listen.http, bind),
        ("listen.operate", listen.operate, bind),
        ("listen.grpc", listen.grpc, bind),
        ("discovery.swim.listen", gossip, bind_udp),
    ];
    addresses.into_iter().filter_map(|(field, address, bind)| {
        let address = address?;
        Some((field, address, bind(address).err()?))
    })
}

/// Binds an address briefly.
type Bind = fn(SocketAddr) -> io::Result<()>;

/// Binds an address briefly, without preventing others from listening on it.
fn bind(address: SocketAddr) -> io::Result<()> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    socket.set_reuseaddr(true)?;
    socket.bind(address)
}

fn bind_udp(address: SocketAddr) -> io::Result<()> {
    UdpSocket::bind(address).map(drop)
}

fn problem(field: &str, directory: Option<&Path>) -> Option<ConfigProblem> {
    let problem = unusable(directory?)?;
    Some(ConfigProblem { field: field.to_owned(), problem })
}

/// Returns why a directory could not be written to, or created if it is missing.
fn unusable(directory: &Path) -> Option<String> {
    // The nearest ancestor that exists.
    let there = directory.ancestors().find(|path| path.exists()).unwrap_or(Path::new("."));
    let shown = there.display();
    if !there.is_dir() {
        return Some(format!("{shown} is a file, not a directory"));
    }
    let real = there.canonicalize().unwrap_or_default();
    if OF_THE_SYSTEM.iter().any(|root| real.starts_with(root)) {
        return Some(format!("{shown} is a system directory and cannot hold files"));
    }
    if let Err(error) = access(there, Access::WRITE_OK | Access::EXEC_OK) {
        return Some(format!("{shown}: this user cannot write there: {error}"));
    }
    if statvfs(there).is_ok_and(|disk| disk.f_blocks > 0 && disk.f_bfree == 0) {
        return Some(format!("{shown}: no space is left on this disk"));
    }
    // Files left by an earlier node, which may have run as another user.
    let left = [("lock", Access::WRITE_OK), ("node.kept", Access::READ_OK)];
    let mut left = left.into_iter().map(|(name, wanted)| (directory.join(name), wanted));
    let (file, _) = left.find(|(file, wanted)| file.exists() && access(file, *wanted).is_err())?;
    Some(format!(
        "{}: this user cannot use it; another user, such as root, created it: chown it",
        file.display()
    ))
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    fn said(change: impl Fn(&mut NodeConfig)) -> String {
        let mut config = NodeConfig::default();
        change(&mut config);
        check(&config).err().map(|problems| problems.to_string()).unwrap_or_default()
    }

    #[test]
    fn an_address_of_another_machine_is_found() {
        // A network reserved for documentation, so no machine has the address.
        let said_of = |address: &str| said(|it| it.listen.http = address.parse().ok());
        let other = said_of("192.0.2.1:7501");
        assert!(other.starts_with("listen.http: cannot listen on 192.0.2.1:7501: "), "{other}");
    }

    #[cfg(feature = "swim")]
    #[test]
    fn an_address_for_gossip_is_tried_as_well() {
        let gossiping = |address: SocketAddr| {
            let settings =
                peer_ring_discovery::swim::Settings { listen: address, ..Default::default() };
            let discovery = Some(DiscoverySection::Swim(settings));
            NodeConfig { discovery, ..NodeConfig::default() }
        };
        let problem = check(&gossiping("192.0.2.1:7946".parse().unwrap())).unwrap_err().to_string();
        let expected = "discovery.swim.listen: cannot listen on 192.0.2.1:7946: ";
        assert!(problem.starts_with(expected), "{problem}");
        let taken = UdpSocket::bind("127.0.0.1:0").unwrap();
        let config = gossiping(taken.local_addr().unwrap());
        assert_eq!(check(&config), Ok(()), "it may be this node that runs");
        assert!(doubts(&config).iter().any(|doubt| doubt.field == "discovery.swim.listen"));
    }

    #[test]
    fn an_address_in_use_is_remarked_on_since_this_node_may_run() {
        let taken = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = taken.local_addr().unwrap();
        let mut config = NodeConfig::default();
        config.listen.resp = Some(address);
        assert_eq!(check(&config), Ok(()));
        let doubts: Vec<_> = doubts(&config).iter().map(ConfigProblem::to_string).collect();
        let expected = format!("listen.resp: {address} is in use: ");
        assert!(doubts.iter().any(|doubt| doubt.starts_with(&expected)), "{doubts:?}");
    }

    #[test]
    fn a_directory_of_the_system_is_no_place_for_data() {
        let said = said(|it| it.data.directory = Some("/proc/nope".into()));
        assert_eq!(said, "data.directory: /proc is a system directory and cannot hold files");
    }

    #[test]
    fn a_directory_is_one_or_can_be_made_and_nothing_is_made_for_a_check() {
        let folder = tempfile::tempdir().unwrap();
        let inside = |name: &str| Some(folder.path().join(name));
        assert_eq!(said(|it| it.data.directory = inside("new/data")), "");
        assert!(!folder.path().join("new").exists());
        std::fs::write(folder.path().join("file"), "").unwrap();
        let file = said(|it| it.data.directory = inside("file/data"));
        assert!(file.starts_with("data.directory: "), "{file}");
        assert!(file.ends_with("is a file, not a directory"), "{file}");
        let mut config = NodeConfig::default();
        config.flight.directory = inside("file/flight");
        assert_eq!(check(&config), Ok(()), "a node runs without recording");
        let is_told = |problem: &ConfigProblem| problem.field == "flight.directory";
        assert!(doubts(&config).iter().any(is_told));
    }
}
