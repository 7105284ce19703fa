//! A worker thread that runs jobs in its own network namespace.

use rustix::net::netlink::SocketAddrNetlink;
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, recv, sendto, socket_with,
};
use rustix::thread::UnshareFlags;
use std::io;
use std::sync::mpsc::{SyncSender, sync_channel};

/// Maximum number of queued jobs.
const JOBS_MAX: usize = 16;

type Job = Box<dyn FnOnce() + Send>;

/// A handle to a network namespace, which exists as long as this handle or anything inside it does.
#[derive(Debug)]
pub struct NetworkNamespace {
    jobs: SyncSender<Job>,
}

impl NetworkNamespace {
    /// Creates a namespace whose loopback interface covers all of 127.0.0.0/8.
    pub fn new() -> io::Result<Self> {
        let (jobs, to_do) = sync_channel::<Job>(JOBS_MAX);
        let (sender, receiver) = sync_channel(1);
        let live = move || {
            let entered = enter();
            let is_there = entered.is_ok();
            sender.send(entered).ok();
            to_do
                .into_iter()
                .take_while(|_| is_there)
                .for_each(|job| job());
        };
        std::thread::Builder::new()
            .name("namespace".to_owned())
            .spawn(live)?;
        receiver.recv().map_err(io::Error::other)??;
        Ok(Self { jobs })
    }

    /// Runs `act` inside the namespace, and waits for its result.
    pub fn run<T: Send + 'static>(&self, act: impl FnOnce() -> T + Send + 'static) -> T {
        let (sender, receiver) = sync_channel(1);
        self.jobs
            .send(Box::new(move || drop(sender.send(act()))))
            .unwrap();
        receiver.recv().expect("it did not panic")
    }
}

/// Moves this thread permanently into a new network namespace.
fn enter() -> io::Result<()> {
    #[expect(
        deprecated,
        reason = "its replacement is unsafe for the sake of a flag that is not used here"
    )]
    rustix::thread::unshare(UnshareFlags::NEWNET)?;
    raise_loopback()
}

/// Brings up loopback, which is always interface 1, with an `RTM_NEWLINK` message. See netlink(7)
/// and rtnetlink(7) for the layout.
#[expect(
    clippy::host_endian_bytes,
    reason = "netlink has the byte order of the machine"
)]
fn raise_loopback() -> io::Result<()> {
    const LENGTH: u32 = 32;
    const RTM_NEWLINK: u16 = 16;
    const REQUEST_AND_ACKNOWLEDGE: u16 = 1 | 4;
    const LOOPBACK: u32 = 1;
    const UP: u32 = 1;
    let head = [
        LENGTH.to_ne_bytes(),
        join(RTM_NEWLINK, REQUEST_AND_ACKNOWLEDGE),
        [0; 4],
        [0; 4],
    ];
    let link = [
        [0; 4],
        LOOPBACK.to_ne_bytes(),
        UP.to_ne_bytes(),
        UP.to_ne_bytes(),
    ];
    let message = [head, link].concat().concat();

    let socket = socket_with(
        AddressFamily::NETLINK,
        SocketType::RAW,
        SocketFlags::CLOEXEC,
        None,
    )?;
    sendto(
        &socket,
        &message,
        SendFlags::empty(),
        &SocketAddrNetlink::new(0, 0),
    )?;
    let mut answer = [0; 256];
    let (length, _) = recv(&socket, &mut answer[..], RecvFlags::empty())?;
    // The reply has a 16-byte header, followed by 0 or a negated errno.
    match answer[..length]
        .get(16..20)
        .map(|error| i32::from_ne_bytes(error.try_into().unwrap()))
    {
        Some(0) => Ok(()),
        Some(error) => Err(io::Error::from_raw_os_error(-error)),
        None => Err(io::ErrorKind::InvalidData.into()),
    }
}

#[expect(
    clippy::host_endian_bytes,
    reason = "netlink has the byte order of the machine"
)]
fn join(first: u16, second: u16) -> [u8; 4] {
    let [a, b] = first.to_ne_bytes();
    let [c, d] = second.to_ne_bytes();
    [a, b, c, d]
}
