//! etcd-client in the gauntlet; gauntlet_history.py tells what it takes and writes.
//!
//!     gauntlet ENDPOINT,… NAME SEED SECONDS JOURNAL
//!     gauntlet lag ENDPOINT EVENTS

use etcd_client::{Client, Error, KvClient, LockOptions, PutOptions, WatchOptions};
use std::collections::HashMap;
use std::fs::File;
use std::future::Future;
use std::io::{BufWriter, Write};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

const PATIENCE: Duration = Duration::from_secs(60);
const WRITERS: u64 = 10;

struct Journal {
    out: BufWriter<File>,
    calls: u64,
    failed: HashMap<String, u64>,
}

#[derive(Clone)]
struct Gauntlet {
    name: String,
    seed: u64,
    over: Instant,
    journal: Arc<Mutex<Journal>>,
}

/// CRC-32 as zlib has it.
fn crc32(data: &[u8]) -> u32 {
    !data.iter().fold(!0u32, |crc, byte| {
        (0..8).fold(crc ^ u32::from(*byte), |c, _| (c >> 1) ^ (0xEDB8_8320 & (0u32.wrapping_sub(c & 1))))
    })
}

fn measure(value: &[u8]) -> String {
    format!("{} {}", value.len(), crc32(value))
}

/// xorshift64 by Marsaglia.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % bound
    }

    fn value(&mut self) -> Vec<u8> {
        let size = [20, 200, 200, 3000, 3000, 40000][self.below(6) as usize];
        let unique = format!("{:016x}", self.0);
        unique.bytes().cycle().take(size).collect()
    }
}

/// What is known of a write that failed.
fn outcome(code: &str) -> &'static str {
    match code {
        "ResourceExhausted" | "InvalidArgument" | "FailedPrecondition" | "OutOfRange" => "!",
        _ => "?",
    }
}

impl Gauntlet {
    fn write(&self, line: String) {
        writeln!(self.journal.lock().unwrap().out, "{line}").unwrap();
    }

    fn is_over(&self) -> bool {
        Instant::now() >= self.over
    }

    async fn call<T>(&self, wait: Duration, call: impl Future<Output = Result<T, Error>>) -> Result<T, &'static str> {
        let answer = timeout(wait, call).await;
        let mut journal = self.journal.lock().unwrap();
        journal.calls += 1;
        let (why, known) = match answer {
            Ok(Ok(answer)) => return Ok(answer),
            Err(_) if wait < PATIENCE => ("wished".to_string(), "?"),
            Err(_) => ("no answer within a minute".to_string(), "?"),
            Ok(Err(Error::GRpcStatus(status))) => {
                let code = format!("{:?}", status.code());
                (format!("{code}: {}", status.message()), outcome(&code))
            }
            Ok(Err(error)) => (error.to_string(), "?"),
        };
        *journal.failed.entry(why).or_default() += 1;
        Err(known)
    }

    async fn put(&self, kv: &mut KvClient, key: &str, value: Vec<u8>, wait: Duration) -> i64 {
        let measured = measure(&value);
        let answer = self.call(wait, kv.put(key, value, Some(PutOptions::new()))).await;
        let revision = answer.as_ref().map_or(0, |a| a.header().unwrap().revision());
        let known = answer.map_or_else(|known| known.to_string(), |_| revision.to_string());
        self.write(format!("put {key} {measured} {known}"));
        revision
    }

    async fn get(&self, kv: &mut KvClient, key: &str, floor: i64) {
        if let Ok(answer) = self.call(PATIENCE, kv.get(key, None)).await {
            let modified = answer.kvs().first().map_or(0, |kv| kv.mod_revision());
            self.write(format!("get {key} {} {modified} {floor}", answer.header().unwrap().revision()));
        }
    }

    async fn delete(&self, kv: &mut KvClient, key: &str) {
        if let Ok(answer) = self.call(PATIENCE, kv.delete(key, None)).await {
            if answer.deleted() > 0 {
                self.write(format!("del {key} {}", answer.header().unwrap().revision()));
            }
        }
    }

    /// Watches a writer's keys from the first revision on, until its end is seen.
    async fn watch(self, client: Client, id: u64, prefix: String) {
        let previous = id % 2 == 0;
        self.write(format!("watch {id} 1 {prefix} {}0 {previous}", &prefix[..prefix.len() - 1]));
        let mut options = WatchOptions::new().with_prefix().with_start_revision(1).with_progress_notify();
        if previous {
            options = options.with_prev_key();
        }
        let mut stream = match client.watch_client().watch(prefix.as_str(), Some(options)).await {
            Ok(stream) => stream,
            Err(error) => return self.write(format!("cut {id} {error}")),
        };
        loop {
            let answer = match stream.message().await {
                Ok(Some(answer)) if !answer.canceled() => answer,
                Ok(_) => return self.write(format!("cut {id} by the server")),
                Err(error) => return self.write(format!("cut {id} {error}")),
            };
            if answer.created() {
                continue;
            }
            let mut ended = false;
            for event in answer.events() {
                let kv = event.kv().unwrap();
                let key = kv.key_str().unwrap();
                let modified = event.prev_kv().map_or(0, |kv| kv.mod_revision());
                self.write(format!("event {id} {} {key} {} {} {modified}",
                    kv.mod_revision(), kv.version(), measure(kv.value())));
                ended |= key.ends_with("/end");
            }
            self.write(format!("told {id} {}", answer.header().unwrap().revision()));
            if ended {
                return self.write(format!("done {id}"));
            }
        }
    }

    async fn writer(self, client: Client, number: u64) {
        let mut random = Random(self.seed * 1000 + number + 1);
        let prefix = format!("{}/w{number}/", self.name);
        let watch = tokio::spawn(self.clone().watch(client.clone(), number, prefix.clone()));
        let mut kv = client.kv_client();
        let mut made = 0;
        while !self.is_over() {
            made += 1;
            let key = format!("{prefix}{made}");
            let floor = self.put(&mut kv, &key, random.value(), PATIENCE).await;
            self.get(&mut kv, &key, floor).await;
            if made % 2 == 0 {
                let wait = Duration::from_millis(random.below(20));
                self.put(&mut kv, &format!("{key}/hasty"), random.value(), wait).await;
            }
            if made % 3 == 0 {
                self.delete(&mut kv, &key).await;
            }
            sleep(Duration::from_millis(random.below(20))).await;
        }
        self.put(&mut kv, &format!("{prefix}end"), b"the end".to_vec(), PATIENCE).await;
        if timeout(PATIENCE, watch).await.is_err() {
            self.write(format!("late {number}"));
        }
    }

    /// Many want one lock, and half of them lose patience and leave with their lease.
    async fn contender(self, client: Client, number: u64) {
        let mut random = Random(self.seed * 2000 + number + 1);
        let (mut leases, mut locks) = (client.lease_client(), client.lock_client());
        while !self.is_over() {
            let Ok(lease) = self.call(PATIENCE, leases.grant(60, None)).await else { continue };
            let wait = if number % 2 == 0 { Duration::from_millis(random.below(50)) } else { PATIENCE };
            let options = LockOptions::new().with_lease(lease.id());
            let held = self.call(wait, locks.lock(format!("{}-lock", self.name), Some(options))).await;
            if let Ok(held) = held {
                let _ = self.call(PATIENCE, locks.unlock(held.key())).await;
            }
            let _ = self.call(PATIENCE, leases.revoke(lease.id())).await;
        }
    }
}

/// Takes a millisecond or two for each event below "lag/", and then renews a lease on the same connection.
async fn lag(endpoint: &str, events: i64) -> Result<(), Error> {
    let mut client = Client::connect([endpoint], None).await?;
    let lease = client.lease_grant(3600, None).await?.id();
    let (mut keeper, mut renewals) = client.lease_keep_alive(lease).await?;
    let mut stream = client.watch("lag/", Some(WatchOptions::new().with_prefix())).await?;
    let first = client.get("lag/", None).await?.header().unwrap().revision();
    assert!(stream.message().await?.unwrap().created());
    println!("watching");
    let mut last = first;
    while last < first + events {
        for event in stream.message().await?.unwrap().events() {
            last += 1;
            assert_eq!(event.kv().unwrap().mod_revision(), last);
            sleep(Duration::from_millis(1)).await;
        }
    }
    keeper.keep_alive().await?;
    assert!(renewals.message().await?.unwrap().ttl() > 0);
    Ok(())
}

#[tokio::main(worker_threads = 2)]
async fn main() {
    let args: Vec<String> = std::env::args().collect();
    if args[1] == "lag" {
        return lag(&args[2], args[3].parse().unwrap()).await.unwrap();
    }
    let gauntlet = Gauntlet {
        name: args[2].clone(),
        seed: args[3].parse().unwrap(),
        over: Instant::now() + Duration::from_secs_f64(args[4].parse().unwrap()),
        journal: Arc::new(Mutex::new(Journal {
            out: BufWriter::new(File::create(&args[5]).unwrap()),
            calls: 0,
            failed: HashMap::new(),
        })),
    };
    let endpoints: Vec<&str> = args[1].split(',').collect();
    let clients = [Client::connect(&endpoints, None).await.unwrap(), Client::connect(&endpoints, None).await.unwrap()];
    let mut tasks: Vec<JoinHandle<()>> = Vec::new();
    for i in 0..WRITERS {
        tasks.push(tokio::spawn(gauntlet.clone().writer(clients[(i % 2) as usize].clone(), i)));
        tasks.push(tokio::spawn(gauntlet.clone().contender(clients[(i % 2) as usize].clone(), i)));
    }
    for task in tasks {
        task.await.unwrap();
    }
    let mut journal = gauntlet.journal.lock().unwrap();
    let failed = std::mem::take(&mut journal.failed);
    for (why, count) in failed {
        writeln!(journal.out, "failed {count} {why}").unwrap();
    }
    let calls = journal.calls;
    writeln!(journal.out, "calls {calls}").unwrap();
    journal.out.flush().unwrap();
}
