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
pub(crate) struct Server {
    pub(crate) backend: String,
    pub(crate) name: String,
    /// `IP:PORT`, as HAProxy says. Do not trust the public one.
    pub(crate) address: String,
    pub(crate) is_up: bool,
    /// The bits of `srv_admin_state`.
    pub(crate) admin_state: u32,
    check_state: u32,
}

impl Server {
    /// Leaves out malformed rows.
    pub(crate) fn parse_all(table: &str) -> Vec<Self> {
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
    pub(crate) fn path(&self) -> String {
        format!("{}/{}", self.backend, self.name)
    }

    /// Returns whether it has checks of its own, even if they are paused.
    pub(crate) fn has_checks(&self) -> bool {
        self.check_state != 0
    }

    /// Returns whether checks run that would bring it back up.
    pub(super) fn is_checked_now(&self) -> bool {
        self.check_state & CHECKED == CHECKED && self.admin_state & MAINTENANCE == 0
    }
}

/// A row of `show stat`, for a backend or for one of its servers.
#[derive(Debug)]
pub(crate) struct Statistics {
    pub(crate) backend: String,
    /// Such as `UP`, `DOWN 1/2`, `MAINT` or `no check`.
    pub(super) status: String,
}

impl Statistics {
    pub(super) fn parse_all(table: &str) -> Vec<Self> {
        let row = |[backend, status]: [&str; 2]| Self {
            backend: backend.to_owned(),
            status: status.to_owned(),
        };
        columns(table, ',', ["pxname", "status"]).into_iter().map(row).collect()
    }

    pub(crate) fn is_down(&self) -> bool {
        self.status.starts_with("DOWN") || self.status.starts_with("MAINT")
    }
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
