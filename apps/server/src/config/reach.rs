//! Checks whether peers can reach a node at its advertised address. A tunnel can make any address
//! work, so a suspicious address is a warning, not an error.

use super::NodeConfig;
use super::leftovers::each_text;
use super::problem::ConfigProblem;
use super::tree;
use crate::address::{AddressReach, leads};

/// Warns if peers on other machines probably cannot reach this node.
pub fn doubts(config: &NodeConfig) -> Option<ConfigProblem> {
    let listens = config.listen.peers;
    let elsewhere = elsewhere(config)?;
    let (field, told) = told(config);
    if leads(&told) == AddressReach::Home {
        let problem = format!("{told} is a loopback address, but there are {elsewhere}");
        return Some(ConfigProblem { field, problem });
    }
    let problem = format!(
        "{listens} is reachable only from this machine, but there are {elsewhere}: listen on \
         0.0.0.0:{}, unless they connect through a tunnel",
        listens.port()
    );
    listens.ip().is_loopback().then(|| ConfigProblem { field: "listen.peers".to_owned(), problem })
}

/// The address that peers get for this node, and the field that sets it.
fn told(config: &NodeConfig) -> (String, String) {
    let listed = config.discovery.as_ref().and_then(|discovery| discovery.listed());
    let is_own = |name: &String| Some(name) == config.node.name.as_ref();
    let own = listed.unwrap_or_default().iter().enumerate().find(|(_, it)| is_own(&it.name));
    match (own, &config.advertise) {
        (Some((at, own)), _) => {
            (format!("discovery.static.members[{at}].address"), own.address.clone())
        }
        (None, Some(advertise)) => ("advertise".to_owned(), advertise.clone()),
        (None, None) => ("listen.peers".to_owned(), config.listen.peers.to_string()),
    }
}

/// Evidence that the cluster spans several machines.
fn elsewhere(config: &NodeConfig) -> Option<String> {
    let discovery = config.discovery.as_ref()?;
    if let Some(members) = discovery.listed() {
        let is_own = |name: &String| Some(name) == config.node.name.as_ref();
        let mut others = members.iter().filter(|member| !is_own(&member.name));
        let other = others.find(|member| leads(&member.address) == AddressReach::Somewhere)?;
        return Some(format!("remote nodes, such as {} at {}", other.name, other.address));
    }
    let mut servers = Vec::new();
    each_text(&tree::of_node(config)["discovery"], &mut String::new(), &mut |_, text| {
        let address = text.split("://").last().unwrap_or_default().trim_end_matches('/');
        match leads(address) {
            AddressReach::Nowhere => {}
            way @ (AddressReach::Home | AddressReach::Somewhere) => {
                servers.push((way, address.to_owned()))
            }
        }
    });
    if servers.is_empty() {
        return Some(format!("remote nodes, discovered by {}", discovery.name()));
    }
    let (_, server) = servers.into_iter().find(|(way, _)| *way == AddressReach::Somewhere)?;
    Some(format!("remote nodes, discovered through {server}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture;

    fn said(text: &str) -> String {
        let config: NodeConfig = fixture::parse(&format!("node: {{name: n1}}\n{text}")).unwrap();
        doubts(&config).map(|doubt| doubt.to_string()).unwrap_or_default()
    }

    fn members(own: &str, other: &str) -> String {
        format!(
            "discovery: {{static: {{members: [{{name: n1, address: '{own}'}}, {{name: n2, address: \
             '{other}'}}]}}}}\n"
        )
    }

    #[test]
    fn a_node_that_listens_at_home_is_not_reached_by_others() {
        let two_hosts = members("a:7601", "b:7601");
        let doubt = said(&two_hosts);
        assert!(
            doubt.starts_with("listen.peers: 127.0.0.1:7601 is reachable only from this"),
            "{doubt}"
        );
        assert!(doubt.contains("n2 at b:7601: listen on 0.0.0.0:7601, unless"), "{doubt}");
        assert_eq!(said(&format!("{two_hosts}listen: {{peers: '0.0.0.0:7601'}}")), "");
    }

    #[test]
    fn a_loopback_address_beside_others_leads_them_home() {
        let doubt = said(&members("localhost:7601", "10.0.0.2:7601"));
        let expected = "discovery.static.members[0].address: localhost:7601 is a loopback address";
        assert!(doubt.starts_with(expected), "{doubt}");
        assert_eq!(said(&members("localhost:7601", "127.0.0.1:7602")), "");
    }

    #[test]
    fn a_source_on_another_machine_has_nodes_on_others() {
        let zookeeper =
            |server| said(&format!("discovery: {{zookeeper: {{servers: ['{server}']}}}}"));
        assert!(
            zookeeper("z:2181").contains("remote nodes, discovered through z:2181"),
            "{}",
            zookeeper("z:2181")
        );
        assert_eq!(zookeeper("localhost:2181"), "");
        assert!(said("discovery: {kubernetes: {service: a}}").contains("discovered by kubernetes"));
    }
}
