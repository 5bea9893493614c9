//! The server side of a fleet's control socket.

use std::io;
use std::sync::Arc;

use fleet::listener::{Listeners, OutputChunk, Simulation};
use fleet::scenario::Scenario;
use fleet::{Fleet, HostId};
use serde_json::{Value, json};
use tokio::sync::mpsc;

use super::control::{Frame, Request, receive, send};
use crate::sys::socket::{UnixListener, UnixStream};

/// A running fleet that serves control requests.
pub(crate) struct ControlServer {
    pub(crate) fleet: Fleet,
    pub(crate) has_mke: bool,
    /// The thread that runs the hosts.
    pub(crate) simulation: Simulation,
    pub(crate) listeners: Listeners,
}

impl ControlServer {
    /// Serves requests until a `Down` request arrives.
    pub(crate) async fn serve(self: Arc<Self>, listener: UnixListener) {
        let (down, mut is_down) = mpsc::channel(1);
        loop {
            let accepted = tokio::select! {
                _ = is_down.recv() => return,
                accepted = listener.accept() => accepted,
            };
            // `accept` fails if file descriptors run out. The client has to retry.
            let Ok((stream, _)) = accepted else {
                tokio::task::yield_now().await;
                continue;
            };
            let (server, down) = (Arc::clone(&self), down.clone());
            tokio::spawn(async move {
                // Ignore errors: the client may have disconnected.
                let _ = server.answer(stream, &down).await;
            });
        }
    }

    async fn answer(&self, mut stream: UnixStream, down: &mpsc::Sender<()>) -> io::Result<()> {
        let request = match receive(&mut stream).await {
            Ok(request) => request,
            Err(error) => {
                let text = format!("invalid request: {error}");
                return send(&mut stream, &Frame::Refused(text)).await;
            }
        };
        let last = match request {
            Request::Exec { host, words } => self.exec(&mut stream, &host, words).await?,
            Request::Inject { event } => self.inject(event).await?,
            Request::Inspect { host } => match self.inspect(host.as_deref()) {
                Ok(report) => {
                    send(&mut stream, &Frame::Report(report.to_string().into_bytes())).await?;
                    Frame::Done(0)
                }
                Err(text) => Frame::Refused(text),
            },
            Request::Down => {
                send(&mut stream, &Frame::Done(0)).await?;
                // A full channel means that shutdown was already requested.
                let _ = down.try_send(());
                return Ok(());
            }
        };
        send(&mut stream, &last).await
    }

    fn host(&self, name: &str) -> Result<HostId, String> {
        self.fleet.world(|world| {
            world
                .host_at(name)
                .ok_or_else(|| format!("no host `{name}`; the hosts are {}", world.some_hosts()))
        })
    }

    async fn exec(
        &self,
        stream: &mut UnixStream,
        host: &str,
        words: Vec<String>,
    ) -> io::Result<Frame> {
        let host = match self.host(host) {
            Ok(host) => host,
            Err(text) => return Ok(Frame::Refused(text)),
        };
        let (sender, mut said) = mpsc::unbounded_channel();
        let (input, mut stream) = stream.split();
        let run = self
            .simulation
            .exec(&self.fleet, host, words, input, |piece| {
                // The receiver may have been dropped.
                let _ = sender.send(piece);
            });
        tokio::pin!(run);
        let mut status = None;
        while status.is_none() {
            tokio::select! {
                biased;
                Some(piece) = said.recv() => send(&mut stream, &frame_of(piece)).await?,
                ended = &mut run => status = Some(ended?),
            }
        }
        while let Ok(piece) = said.try_recv() {
            send(&mut stream, &frame_of(piece)).await?;
        }
        Ok(Frame::Done(status.unwrap_or_default()))
    }

    async fn inject(&self, event: Value) -> io::Result<Frame> {
        // JSON is valid YAML.
        let text = json!({ "events": [event] }).to_string();
        let scenario = match Scenario::parse(&text) {
            Ok(scenario) => scenario,
            Err(error) => return Ok(Frame::Refused(error.to_string())),
        };
        if !self.has_mke && scenario.events.iter().any(rehearsal::needs_mke) {
            let text = "this fault does not apply to `kind: swarm`";
            return Ok(Frame::Refused(text.to_owned()));
        }
        let fleet = self.fleet.clone();
        let applied = self.simulation.run(async move { scenario.apply(&fleet) });
        Ok(match applied.await? {
            Ok(()) => Frame::Done(0),
            Err(error) => Frame::Refused(error.to_string()),
        })
    }

    fn inspect(&self, host: Option<&str>) -> Result<Value, String> {
        let only = host.map(|name| self.host(name)).transpose()?;
        let wanted = self.listeners.opened().iter();
        let wanted = wanted.filter(|listener| only.is_none_or(|host| listener.host == host));
        let hosts = wanted.map(|listener| {
            let traffic = self
                .fleet
                .world(|world| world.traffic.get(&listener.host).copied())
                .unwrap_or_default();
            let (user, power) = self
                .fleet
                .host(listener.host, |host| (host.login.clone(), host.power));
            json!({
                "name": listener.name,
                "address": listener.address.to_string(),
                "api": listener.api.map(|address| address.to_string()),
                "user": user,
                "power": format!("{power:?}").to_lowercase(),
                "connections": traffic.connections,
                "commands": traffic.commands,
                "roundTrips": traffic.round_trips,
                "sent": traffic.sent,
                "received": traffic.received,
                "dials": traffic.dials,
                "processes": self.fleet.processes_of(listener.host).into_iter().map(|one| json!({
                    "pid": one.pid,
                    "user": one.user,
                    "command": one.command,
                })).collect::<Vec<_>>(),
            })
        });
        let hosts: Vec<Value> = hosts.collect();
        let name = only.map(|host| self.fleet.host(host, |host| host.name.clone()));
        let missing = self.fleet.not_simulated().into_iter();
        let missing = missing.filter(|one| name.as_ref().is_none_or(|name| one.host == *name));
        let missing = missing
            .map(|one| json!({ "host": one.host, "program": one.program, "what": one.what }));
        Ok(json!({
            "openConnections": self.listeners.connections(),
            "hosts": hosts,
            "notSimulated": missing.collect::<Vec<_>>(),
        }))
    }
}

fn frame_of(piece: OutputChunk) -> Frame {
    match piece {
        OutputChunk::Out(bytes) => Frame::Out(bytes),
        OutputChunk::Err(bytes) => Frame::Err(bytes),
    }
}
