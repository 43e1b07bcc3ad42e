//! The tables that HAProxy prints. Columns are found by their titles.
//!
//! Source: HAProxy 3.0 management guide, "show servers state" and "CSV format".

/// Bits of `srv_check_state` for a server with checks: configured and enabled.
const CHECKED: u32 = 0x02 | 0x04;

/// Bits of `srv_admin_state` that mean maintenance, for any reason.
const MAINTENANCE: u32 = 0x01 | 0x02 | 0x04 | 0x20;

/// The public HAProxy is not trusted with this process's memory. Real tables are far smaller.
const ROWS_MAX: usize = 50_000;
const COLUMNS_MAX: usize = 512;

/// A row of `show servers state`.
#[derive(Debug)]
pub struct Server {
    pub backend: String,
    pub name: String,
    /// `IP:PORT`, as HAProxy says. Do not trust the public one.
    pub address: String,
    pub is_up: bool,
    /// The bits of `srv_admin_state`.
    pub admin_state: u32,
    check_state: u32,
}

impl Server {
    /// Leaves out malformed rows.
    pub fn parse_all(table: &str) -> Vec<Self> {
        let titles = [
            "be_name",
            "srv_name",
            "srv_addr",
            "srv_port",
            "srv_op_state",
            "srv_admin_state",
            "srv_check_state",
        ];

        let mut servers = Vec::new();
        for [backend, name, ip, port, operation, admin, check] in columns(table, ' ', titles) {
            let (Ok(admin_state), Ok(check_state)) = (admin.parse(), check.parse()) else {
                continue;
            };
            servers.push(Self {
                backend: backend.to_owned(),
                name: name.to_owned(),
                address: format!("{ip}:{port}"),
                is_up: operation == "2",
                admin_state,
                check_state,
            });
        }
        servers
    }

    /// Returns `BACKEND/NAME`.
    pub fn path(&self) -> String {
        format!("{}/{}", self.backend, self.name)
    }

    /// Returns whether it has checks of its own, even if they are paused.
    pub fn has_checks(&self) -> bool {
        self.check_state != 0
    }

    /// Returns whether checks run that would bring it back up.
    pub fn is_checked_now(&self) -> bool {
        self.check_state & CHECKED == CHECKED && self.admin_state & MAINTENANCE == 0
    }
}

/// A row of `show stat`, for a backend or for one of its servers.
#[derive(Debug)]
pub struct Statistics {
    pub backend: String,
    /// The server's name, or `BACKEND`.
    name: String,
    /// Such as `UP`, `DOWN 1/2`, `MAINT` or `no check`.
    status: String,
}

impl Statistics {
    pub fn parse_all(table: &str) -> Vec<Self> {
        let row = |[backend, name, status]: [&str; 3]| Self {
            backend: backend.to_owned(),
            name: name.to_owned(),
            status: status.to_owned(),
        };
        columns(table, ',', ["pxname", "svname", "status"]).into_iter().map(row).collect()
    }

    /// Returns whether a table of `show stat` says that a backend has a server.
    pub fn is_backend_up(table: &str, backend: &str) -> bool {
        let rows = Self::parse_all(table);
        rows.iter().any(|row| row.backend == backend && row.name == "BACKEND" && row.status == "UP")
    }

    pub fn is_down(&self) -> bool {
        self.status.starts_with("DOWN") || self.status.starts_with("MAINT")
    }
}

/// Returns whether a load balancer with these statistics has a server for the requests of a route.
pub fn serves(statistics: &str, route: &str) -> bool {
    Statistics::is_backend_up(statistics, &format!("route_{route}"))
}

/// Returns the fields with these titles, of each row. A missing field is empty.
fn columns<'t, const N: usize>(
    table: &'t str,
    separator: char,
    titles: [&str; N],
) -> Vec<[&'t str; N]> {
    let mut lines = table.lines().skip_while(|line| !line.starts_with("# "));
    let Some(header) = lines.next() else { return Vec::new() };
    let positions = titles.map(|title| header[2..].split(separator).position(|it| it == title));

    let mut rows = Vec::new();
    for line in lines.filter(|line| !line.is_empty()).take(ROWS_MAX) {
        let fields: Vec<&str> = line.split(separator).take(COLUMNS_MAX).collect();
        rows.push(positions.map(|at| at.and_then(|at| fields.get(at).copied()).unwrap_or("")));
    }
    rows
}
