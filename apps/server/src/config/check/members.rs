//! Validates a member list.

use std::collections::BTreeMap;

use super::ProblemCollector;
use crate::config::NodeConfig;
use crate::config::discovery::StaticMember;

impl ProblemCollector {
    /// Checks each member, conflicts between members, and that this node is listed.
    pub(super) fn members(&mut self, config: &NodeConfig, members: &[StaticMember]) {
        let field = "discovery.static.members";
        let mut names = BTreeMap::new();
        let mut addresses = BTreeMap::new();
        for (index, member) in members.iter().enumerate() {
            let at = format!("{field}[{index}]");
            self.name(&format!("{at}.name"), &member.name);
            self.address(&format!("{at}.address"), &member.address);
            if members.len() > 1 {
                self.leads(&format!("{at}.address"), &member.address);
            }
            if let Some(zone) = &member.zone {
                self.name(&format!("{at}.zone"), zone);
            }
            if let Some(other) = names.insert(&member.name, index) {
                let problem = format!("{:?} is the name of {field}[{other}] already", member.name);
                self.add(format!("{at}.name"), problem);
            }
            if let Some(other) = addresses.insert(&member.address, index) {
                let address = &member.address;
                let problem = format!("{address} is the address of {field}[{other}] already");
                self.add(format!("{at}.address"), problem);
            }
        }
        if members.iter().all(|member| member.weight == Some(0)) {
            self.add(field, "has no member with a weight above 0, so no node would own partitions");
        }
        let Some(name) = &config.node.name else { return };
        match members.iter().position(|member| member.name == *name) {
            Some(at) => self.own_entry(config, &format!("{field}[{at}]"), &members[at]),
            None => self.add(field, format!("this node, {name}, is not among them")),
        }
    }

    /// Settings given both for this node and in its member entry must agree.
    fn own_entry(&mut self, config: &NodeConfig, entry: &str, own: &StaticMember) {
        let weight = |weight: Option<u32>| weight.map(|weight| weight.to_string());
        let node = &config.node;
        let said = [
            ("node.zone", node.zone.clone(), "zone", own.zone.clone()),
            ("node.weight", weight(node.weight), "weight", weight(own.weight)),
            ("advertise", config.advertise.clone(), "address", Some(own.address.clone())),
        ];
        for (field, ours, name, theirs) in said {
            if let (Some(ours), Some(theirs)) = (ours, theirs)
                && ours != theirs
            {
                let problem = format!("is {ours}, and {entry}.{name} is {theirs} for this node");
                self.add(field, problem);
            }
        }
    }
}
