//! The commands for queries and their watches. Each may block.

use std::sync::Mutex;
use std::time::Duration;

use libraft::{Canceller, Client, Group, QueryAnswer, QueryPosition, QueryWatch};
use libraft_conformance::words::{Words, hex};

use crate::host::lock;
use crate::line::{Answer, Request};

static WATCH: Mutex<Option<QueryWatch>> = Mutex::new(None);
static CANCELLER: Mutex<Option<Canceller>> = Mutex::new(None);

pub fn serve(request: &Request, group: &Group) -> Answer {
    let client = request.hex_text("directory")?.map(Client::attach).transpose()?;
    let group_id = group.group_id();
    let mut words = Words::default();
    match request.command.as_str() {
        "query" => {
            let key = request.bytes("key")?;
            let query = match (&client, after(request)?) {
                (None, None) => group.query(key),
                (None, Some(after)) => group.query_after(key, after),
                (Some(client), None) => client.query(group_id, key),
                (Some(client), Some(after)) => client.query_after(group_id, key, after),
            };
            describe(query.timeout(Duration::MAX).wait()?, &mut words);
        }
        "watch" => {
            let key = request.bytes("key")?;
            let watch = client.map_or_else(|| group.watch(&key), |it| it.watch(group_id, &key));
            *lock(&CANCELLER) = Some(watch.canceller());
            *lock(&WATCH) = Some(watch);
        }
        "watch_next" => match lock(&WATCH).as_mut().and_then(Iterator::next) {
            Some(answer) => describe(answer?, &mut words),
            None => words.push("ended", 1),
        },
        _ => {
            if let Some(canceller) = lock(&CANCELLER).take() {
                canceller.cancel();
            }
        }
    }
    Ok(words)
}

fn after(request: &Request) -> Result<Option<QueryPosition>, crate::line::Failure> {
    let Some(formation) = request.get("formation") else { return Ok(None) };
    Ok(Some(QueryPosition { formation: formation.parse()?, index: request.number("index")? }))
}

fn describe(answer: QueryAnswer, words: &mut Words) {
    words.push("formation", answer.formation);
    words.push("index", answer.index);
    words.push("value", hex(&answer.result));
}
