//! The nodes of an epoch, and the configuration of their coordinator.

use super::super::address::{Member, NodeAddress};
use super::super::error::ClientError;
use super::super::options::Options;
use crate::cluster::{Config, NODES_MAX, NodeConfig, Quorum};

/// Checked nodes with quorums that overlap.
pub(super) struct Membership {
    pub(super) members: Vec<Member>,
    pub(super) config: Config,
}

impl Membership {
    /// Checks the nodes of an epoch against the options. `writer` makes versions unique.
    pub(super) fn new(
        options: &Options,
        nodes: Vec<NodeAddress>,
        epoch: u64,
        writer: u64,
    ) -> Result<Self, ClientError> {
        if !(1..=NODES_MAX).contains(&nodes.len()) {
            let count = nodes.len();
            return Err(ClientError::invalid(format!(
                "there are {count} nodes; give 1 to {NODES_MAX}, such as ws://host:5000"
            )));
        }
        if !(1..=EPOCH_MAX).contains(&epoch) {
            return Err(ClientError::invalid(format!("the epoch is {epoch}; give 1 to 2^53 - 1")));
        }
        let mut members: Vec<Member> = Vec::new();
        for node in nodes {
            let member = node.check(members.len() + 1)?;
            if members.iter().any(|other| other.id == member.id) {
                let text = format!("two nodes have the id {}; give each its own", member.id);
                return Err(ClientError::invalid(text));
            }
            members.push(member);
        }
        let placed = members.iter().map(|Member { id, weight, zone, .. }| NodeConfig {
            id: id.as_bytes().into(),
            weight: *weight,
            zone: zone.as_bytes().into(),
        });
        let defaults = Config::new(placed.collect(), writer);
        let config = Config {
            epoch,
            quorum: quorum(options, members.len() as u32)?,
            read_repair: options.read_repair,
            hedge: options.hedge,
            near: options.near,
            max_ttl: options.max_ttl,
            max_op: defaults.max_op.max(options.timeout),
            ..defaults
        };
        Ok(Self { members, config })
    }

    /// Checks that a client with the configuration `present` may change to these nodes.
    pub(super) fn check_follows(&self, present: &Config) -> Result<(), ClientError> {
        let Config { epoch, nodes, .. } = &self.config;
        let is_same = nodes.len() == present.nodes.len()
            && nodes.iter().all(|node| present.nodes.contains(node));
        if *epoch > present.epoch || (*epoch == present.epoch && is_same) {
            return Ok(());
        }
        Err(ClientError::invalid(format!(
            "the present epoch is {}; start other nodes with a higher one, and give that",
            present.epoch
        )))
    }
}

/// JavaScript's clients have to count as far.
const EPOCH_MAX: u64 = (1 << 53) - 1;

fn quorum(options: &Options, nodes: u32) -> Result<Quorum, ClientError> {
    let within = |name: &str, count: u32, least: u32, most: u32, why: &str| {
        if (least..=most).contains(&count) {
            return Ok(count);
        }
        Err(ClientError::invalid(format!("{name} is {count}; give {least} to {most}{why}")))
    };
    let replicas = options.replicas.unwrap_or(Quorum::of_nodes(nodes).replicas);
    let replicas = within("replication_factor", replicas, 1, nodes, ", the number of nodes")?;
    let read = options.read_quorum.unwrap_or(Quorum::of_nodes(replicas).read);
    let read = within("read_quorum", read, 1, replicas, ", the number of replicas")?;
    let least = Quorum::of_reads(replicas, read).write;
    let why = ", so that every read and every write meets a replica of the last write";
    let write =
        within("write_quorum", options.write_quorum.unwrap_or(least), least, replicas, why)?;
    Ok(Quorum { replicas, read, write })
}
