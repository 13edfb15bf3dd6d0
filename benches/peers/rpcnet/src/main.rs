//! RpcNet's echo server and load generator. Answers the requests of benches/systems/types.ts as JSON lines on descriptor 3.

use rpcnet::{RpcClient, RpcConfig, RpcServer};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::os::{fd::FromRawFd, unix::net::UnixStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

// RpcNet's own benchmarks use this allocator.
#[global_allocator]
static ALLOCATOR: jemallocator::Jemalloc = jemallocator::Jemalloc;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

fn main() -> Result<()> {
    let runtime = tokio::runtime::Runtime::new()?;
    // SAFETY: the parent process passes a socket as descriptor 3, and nothing else uses it.
    let channel = unsafe { UnixStream::from_raw_fd(3) };
    channel.set_nonblocking(false)?;
    let send = |message: Value| (&channel).write_all(format!("{message}\n").as_bytes());
    let mut clients = Arc::new(Vec::new());
    for line in BufReader::new(&channel).lines() {
        let request: Value = serde_json::from_str(&line?)?;
        let (id, args) = (&request["id"], &request["args"]);
        let result = match request["method"].as_str() {
            Some("serve") => runtime.block_on(serve(args)),
            Some("connect") => runtime.block_on(connect(args)).map(|connected| {
                clients = Arc::new(connected);
                Value::Null
            }),
            Some("measure") => runtime.block_on(measure(&clients, args, || {
                send(json!({ "id": id, "event": "measuring" }))
            })),
            Some("usage") => Ok(json!({ "cpuUs": cpu_us(), "rssBytes": rss_bytes() })),
            _ => Err("unknown method".into()),
        };
        send(match result {
            Ok(value) => json!({ "id": id, "value": value }),
            Err(error) => json!({ "id": id, "error": error.to_string() }),
        })?;
    }
    std::process::exit(0)
}

fn text(value: &Value) -> Result<&str> {
    Ok(value.as_str().ok_or("expected a string")?)
}

fn number(value: &Value) -> Result<usize> {
    Ok(value.as_f64().ok_or("expected a number")? as usize)
}

async fn serve(args: &Value) -> Result<Value> {
    let (files, host) = (&args["files"], text(&args["host"])?);
    let config = RpcConfig::new(text(&files["cert"])?, format!("{host}:0"))
        .with_key_path(text(&files["key"])?);
    let mut ports = Vec::new();
    for _ in 0..number(&args["servers"])? {
        let mut server = RpcServer::new(config.clone());
        server.register("echo", |body| async { Ok(body) }).await;
        let socket = server.bind()?;
        ports.push(socket.local_addr()?.port());
        tokio::spawn(async move { server.start(socket).await });
    }
    Ok(json!(ports))
}

async fn connect(args: &Value) -> Result<Vec<RpcClient>> {
    let host = text(&args["host"])?;
    let config = RpcConfig::new(text(&args["files"]["ca"])?, format!("{host}:0"));
    let mut clients = Vec::new();
    for port in args["ports"].as_array().ok_or("expected ports")? {
        let address = format!("{host}:{port}").parse()?;
        clients.push(RpcClient::connect(address, config.clone()).await?);
    }
    Ok(clients)
}

/// Runs a closed loop, and reports the calls that end between the warm-up and the end of the measurement.
async fn measure(
    clients: &Arc<Vec<RpcClient>>,
    job: &Value,
    on_measuring: impl Fn() -> std::io::Result<()>,
) -> Result<Value> {
    let (concurrency, size) = (number(&job["concurrency"])?, number(&job["payloadBytes"])?);
    let start = Instant::now() + Duration::from_millis(number(&job["warmupMs"])? as u64);
    let end = start + Duration::from_millis(number(&job["measureMs"])? as u64);
    let caller = |first: usize| {
        let clients = clients.clone();
        tokio::spawn(async move {
            let mut latencies = Vec::new();
            for at in (first..).step_by(concurrency) {
                let before = Instant::now();
                let client = &clients[at % clients.len()];
                if client.call("echo", vec![b'a'; size]).await?.len() != size {
                    return Err("the reply has the wrong size".into());
                }
                let after = Instant::now();
                if after >= start {
                    latencies.push(after - before);
                }
                if after >= end {
                    break;
                }
            }
            Result::Ok(latencies)
        })
    };
    let callers: Vec<_> = (0..concurrency).map(caller).collect();
    tokio::time::sleep_until(start.into()).await;
    on_measuring()?;
    let cpu_before = cpu_us();
    let mut latencies = Vec::new();
    for caller in callers {
        latencies.extend(caller.await??);
    }
    let (elapsed, cpu) = (start.elapsed(), cpu_us() - cpu_before);
    latencies.sort();
    let percentile = |metric: &str, percent: usize| {
        let ms = latencies[latencies.len() * percent / 100].as_secs_f64() * 1e3;
        json!({ "metric": metric, "value": ms, "unit": "ms" })
    };
    Ok(json!({
        "calls": latencies.len(),
        "elapsedMs": elapsed.as_secs_f64() * 1e3,
        "cpuUs": cpu,
        "latency": [percentile("p50Ms", 50), percentile("p99Ms", 99)],
    }))
}

fn cpu_us() -> f64 {
    // SAFETY: `rusage` consists of integers, and `getrusage` writes only to it.
    let usage = unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        libc::getrusage(libc::RUSAGE_SELF, &mut usage);
        usage
    };
    let us = |time: libc::timeval| time.tv_sec as f64 * 1e6 + time.tv_usec as f64;
    us(usage.ru_utime) + us(usage.ru_stime)
}

/// `None` without /proc.
fn rss_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let kib = status.split("VmRSS:").nth(1)?.split_whitespace().next()?;
    Some(kib.parse::<u64>().ok()? * 1024)
}
