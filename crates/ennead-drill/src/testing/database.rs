//! A simulated database that speaks as much of PostgreSQL's protocol over TLS as the probe needs.
//! Tests can make it fail, hang, refuse writes, send warnings and lose rows.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

/// The behaviour of the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Behaviour {
    /// Answers normally.
    Well,
    /// Closes every connection.
    Dead,
    /// Never answers a connection that sent a query; new connections may work later.
    Hung,
    /// Refuses writes, like a read-only server.
    ReadOnly,
    /// Answers writes with a warning.
    Warning,
}

#[derive(Default)]
struct Table {
    runs: BTreeMap<String, BTreeSet<u64>>,
    timeline: u32,
}

/// The database and its listeners. Stops when dropped.
pub(crate) struct Database {
    pub(crate) ca_pem: String,
    pub(crate) port: u16,
    behaviour: watch::Sender<Behaviour>,
    table: Arc<Mutex<Table>>,
    _listeners: JoinSet<()>,
}

impl Database {
    /// Listens on the same port of all these addresses.
    pub(crate) async fn start(server_name: &str, addresses: &[Ipv4Addr]) -> Self {
        let key = rcgen::KeyPair::generate().unwrap();
        let params = rcgen::CertificateParams::new(vec![server_name.to_owned()]).unwrap();
        let certificate = params.self_signed(&key).unwrap();
        let provider = ennead_host::tls::provider();
        let private = rustls::pki_types::PrivateKeyDer::Pkcs8(key.serialize_der().into());
        let tls = rustls::ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![certificate.der().clone()], private)
            .unwrap();
        let tls = TlsAcceptor::from(Arc::new(tls));

        let (behaviour, receiver) = watch::channel(Behaviour::Well);
        let table = Arc::new(Mutex::new(Table { timeline: 1, ..Table::default() }));
        let (listeners, port) = listen(addresses).await;

        let mut tasks = JoinSet::new();
        for listener in listeners {
            let (tls, table, behaviour) = (tls.clone(), Arc::clone(&table), receiver.clone());
            tasks.spawn(async move {
                let mut connections = JoinSet::new();
                while let Ok((stream, _)) = listener.accept().await {
                    let (tls, table, behaviour) =
                        (tls.clone(), Arc::clone(&table), behaviour.clone());
                    connections.spawn(async move {
                        let mut death = behaviour.clone();
                        tokio::select! {
                            _ = death.wait_for(|behaviour| *behaviour == Behaviour::Dead) => {}
                            _ = serve(stream, tls, table, behaviour) => {}
                        }
                    });
                }
            });
        }

        let ca_pem = certificate.pem();
        Self { ca_pem, port, behaviour, table, _listeners: tasks }
    }

    pub(crate) fn behave(&self, behaviour: Behaviour) {
        self.behaviour.send_replace(behaviour);
    }

    /// Simulates a failover to another server.
    pub(crate) fn promote(&self) {
        self.table.lock().unwrap().timeline += 1;
        self.behave(Behaviour::Well);
    }

    /// Removes the fourth newest row of the last run.
    pub(crate) fn lose_row(&self) {
        self.lose_row_of("");
    }

    /// Does the same for the last run whose name begins with `prefix`.
    pub(crate) fn lose_row_of(&self, prefix: &str) {
        let mut table = self.table.lock().unwrap();
        let mut runs = table.runs.iter_mut().rev();
        let (_, ids) = runs.find(|(run, _)| run.starts_with(prefix)).unwrap();
        let id = *ids.iter().rev().nth(3).unwrap();
        ids.remove(&id);
    }
}

async fn listen(addresses: &[Ipv4Addr]) -> (Vec<TcpListener>, u16) {
    'port: for _ in 0..20 {
        let first = TcpListener::bind((addresses[0], 0)).await.unwrap();
        let port = first.local_addr().unwrap().port();
        let mut listeners = vec![first];
        for address in &addresses[1..] {
            match TcpListener::bind(SocketAddr::from((*address, port))).await {
                Ok(listener) => listeners.push(listener),
                Err(_) => continue 'port,
            }
        }
        return (listeners, port);
    }
    panic!("no port is free on all of {addresses:?}");
}

async fn serve(
    mut stream: TcpStream,
    tls: TlsAcceptor,
    table: Arc<Mutex<Table>>,
    behaviour: watch::Receiver<Behaviour>,
) -> std::io::Result<()> {
    // Accept the client's SSLRequest.
    let mut request = [0; 8];
    stream.read_exact(&mut request).await?;
    stream.write_all(b"S").await?;
    let mut stream = tls.accept(stream).await?;

    // Read the startup message, and answer with AuthenticationOk and ReadyForQuery.
    let length = stream.read_u32().await?;
    let mut startup = vec![0; length as usize - 4];
    stream.read_exact(&mut startup).await?;
    let mut hello = message(b'R', &0_u32.to_be_bytes());
    hello.extend(message(b'Z', b"I"));
    stream.write_all(&hello).await?;
    stream.flush().await?;

    while let Some(sql) = next_query(&mut stream).await? {
        let behaviour = *behaviour.borrow();
        if behaviour == Behaviour::Hung {
            std::future::pending::<()>().await;
        }
        stream.write_all(&answer(&sql, behaviour, &table)).await?;
        stream.flush().await?;
    }
    Ok(())
}

async fn next_query(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
) -> std::io::Result<Option<String>> {
    let kind = stream.read_u8().await?;
    let length = stream.read_u32().await?;
    let mut body = vec![0; length as usize - 4];
    stream.read_exact(&mut body).await?;
    body.pop();
    Ok((kind == b'Q').then(|| String::from_utf8(body).unwrap()))
}

fn answer(sql: &str, behaviour: Behaviour, table: &Mutex<Table>) -> Vec<u8> {
    let mut table = table.lock().unwrap();
    let number_after = |prefix: &str| -> u64 {
        let rest = sql.split(prefix).nth(1).unwrap();
        rest.split(|c: char| !c.is_ascii_digit()).next().unwrap().parse().unwrap()
    };

    let timeline = table.timeline;
    let run = sql.split('\'').nth(1).unwrap_or_default().to_owned();
    let ids = table.runs.entry(run).or_default();

    let (rows, tag) = if sql.starts_with("INSERT") {
        if behaviour == Behaviour::ReadOnly {
            return finished(error("ERROR", "25006", "cannot execute INSERT"));
        }
        ids.insert(number_after("', "));
        (vec![format!("{:08X}", timeline)], "INSERT 0 1")
    } else if sql.starts_with("SELECT id") {
        let after = number_after("id > ");
        let limit = usize::try_from(number_after("LIMIT ")).unwrap();
        let page = ids.range(after + 1..).take(limit);
        (page.map(ToString::to_string).collect(), "SELECT")
    } else if sql.starts_with("SELECT coalesce") {
        (vec![ids.last().copied().unwrap_or(0).to_string()], "SELECT 1")
    } else {
        (Vec::new(), "CREATE TABLE")
    };

    let mut text = Vec::new();
    if behaviour == Behaviour::Warning && sql.starts_with("INSERT") {
        text = error("WARNING", "01000", "canceling wait for synchronous replication");
        text[0] = b'N';
    }
    text.extend(rows_of(&rows));
    text.extend(message(b'C', format!("{tag}\0").as_bytes()));
    finished(text)
}

fn finished(mut text: Vec<u8>) -> Vec<u8> {
    text.extend(message(b'Z', b"I"));
    text
}

fn rows_of(rows: &[String]) -> Vec<u8> {
    let mut description = vec![0, 1];
    description.extend(b"one\0");
    description.extend([0; 6]);
    description.extend(25_u32.to_be_bytes());
    description.extend([0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0, 0]);
    let mut text = message(b'T', &description);

    for row in rows {
        let mut body = vec![0, 1];
        body.extend(u32::try_from(row.len()).unwrap().to_be_bytes());
        body.extend(row.as_bytes());
        text.extend(message(b'D', &body));
    }
    text
}

fn error(severity: &str, code: &str, text: &str) -> Vec<u8> {
    message(b'E', format!("S{severity}\0V{severity}\0C{code}\0M{text}\0\0").as_bytes())
}

fn message(kind: u8, body: &[u8]) -> Vec<u8> {
    let mut text = vec![kind];
    text.extend(u32::try_from(body.len() + 4).unwrap().to_be_bytes());
    text.extend(body);
    text
}
