//! The masters that can hold keys, and whether slots move between them.

use redis::aio::MultiplexedConnection;
use redis::cmd;

use super::connection::{RedisClient, RedisResult, Server};

/// The masters at one time.
pub(crate) struct Layout {
    /// A connection to each.
    pub(crate) masters: Vec<MultiplexedConnection>,
    /// Which master has which slots; `None` if a slot is moving, or if that is not known.
    owners: Option<Vec<String>>,
}

impl Layout {
    /// Connects to all masters, including new ones that are receiving their first slot, which
    /// `CLUSTER SLOTS` does not name.
    pub(crate) async fn find(client: &RedisClient) -> RedisResult<Self> {
        let (mut masters, mut views) = (Vec::new(), Vec::new());
        for server in client.masters().await? {
            let mut connection = client.open_one(&server).await?;
            if client.is_cluster() {
                views.push(view_of(&mut connection).await?);
            }
            masters.push(connection);
        }
        let members: Vec<_> = views.iter().flat_map(|it| it.lines()).filter_map(parse).collect();
        let others = other_masters(&members);
        for server in &others {
            masters.push(client.open_one(server).await?);
        }
        Ok(Self { masters, owners: owners_of(&members).filter(|_| others.is_empty()) })
    }

    /// Whether no key has moved since an earlier layout.
    pub(crate) fn is_unchanged_since(&self, before: &Self) -> bool {
        self.owners.is_some() && self.owners == before.owners
    }
}

/// A line of `CLUSTER NODES`.
struct Member<'a> {
    id: &'a str,
    server: Server,
    is_myself: bool,
    /// `5`, `0-99`; of the server that was asked also `[5->-TARGET]` and `[5-<-SOURCE]`.
    slots: Vec<&'a str>,
}

/// Returns the reply to `CLUSTER NODES`; empty if the server refuses to say.
async fn view_of(connection: &mut MultiplexedConnection) -> RedisResult<String> {
    match cmd("CLUSTER").arg("NODES").query_async(connection).await {
        Err(error) if matches!(error.code(), Some("NOPERM" | "ERR")) => Ok(String::new()),
        answer => Ok(answer?),
    }
}

fn parse(line: &str) -> Option<Member<'_>> {
    let mut words = line.split_whitespace();
    let (id, address, flags) = (words.next()?, words.next()?, words.next()?);
    let (host, port) = address.split('@').next()?.rsplit_once(':')?;
    let server = (host.to_owned(), port.parse().ok()?);
    Some(Member { id, server, is_myself: flags.contains("myself"), slots: words.skip(5).collect() })
}

/// Returns the masters that were not asked, but have or receive a slot.
fn other_masters(members: &[Member<'_>]) -> Vec<Server> {
    let asked = || members.iter().filter(|member| member.is_myself);
    let targets: Vec<_> = asked()
        .flat_map(|member| &member.slots)
        .filter_map(|slot| slot.split_once("->-")?.1.strip_suffix(']'))
        .collect();
    let mut others: Vec<_> = (members.iter())
        .filter(|member| !member.slots.is_empty() || targets.contains(&member.id))
        .filter(|member| asked().all(|known| known.id != member.id))
        .map(|member| member.server.clone())
        .collect();
    others.sort();
    others.dedup();
    others
}

/// Returns the slots that each master claims, unless one of them is moving.
fn owners_of(members: &[Member<'_>]) -> Option<Vec<String>> {
    let mut owners: Vec<_> = (members.iter().filter(|member| member.is_myself))
        .map(|member| format!("{} {}", member.id, member.slots.join(" ")))
        .collect();
    owners.sort();
    (!owners.is_empty() && !owners.iter().any(|slots| slots.contains('['))).then_some(owners)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(view: &str) -> Vec<Member<'_>> {
        view.lines().filter_map(parse).collect()
    }

    #[test]
    fn a_master_without_slots_counts_only_while_it_receives_one() {
        let view = |slots: &str| {
            format!(
                "a 10.0.0.1:1@2 myself,master - 0 0 1 connected {slots}\n\
                 b ::1:3@4,b.example master - 0 0 2 connected\n\
                 c 10.0.0.3:5@6 slave a 0 0 1 connected\n"
            )
        };
        let (resting, moving) = (view("0-16383"), view("0-16383 [7->-b]"));
        assert_eq!(other_masters(&members(&resting)), []);
        assert_eq!(owners_of(&members(&resting)), Some(vec!["a 0-16383".into()]));
        assert_eq!(other_masters(&members(&moving)), [("::1".into(), 3)]);
        assert_eq!(owners_of(&members(&moving)), None);
        assert_eq!(owners_of(&members("")), None);
    }
}
