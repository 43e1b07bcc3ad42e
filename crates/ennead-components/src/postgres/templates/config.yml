# Written by ennead. Settings of the whole cluster are in etcd: `patronictl show-config`.
scope: '{{ scope }}'
name: '{{ name }}'
# Asking a dead member occupies a thread until its timeout.
thread_pool_size: 16

restapi:
  listen: '{{ address }}:{{ rest_port }}'
  connect_address: '{{ address }}:{{ rest_port }}'
  certfile: '{{ patroni.cert_path() }}'
  keyfile: '{{ patroni.key_path() }}'
  cafile: '{{ ca }}'
  # Each open connection occupies a thread. The timeouts are for a machine that is overloaded.
  thread_pool_size: 32
  handshake_timeout: 10
  request_timeout: 15
  # Calls that change something need a certificate of the platform and the password.
  verify_client: optional
  authentication:
    username: patroni
    password: '{{ rest_password }}'

ctl:
  cacert: '{{ ca }}'
  certfile: '{{ patroni.cert_path() }}'
  keyfile: '{{ patroni.key_path() }}'

etcd3:
  # Patroni starts with the nearest member. A random one may be on the primary's node, and if that member is dead,
  # Patroni notices the end of the primary's lease up to loop_wait later. Beside `url`, `hosts` are URLs too.
{%- if let Some(nearest) = etcd_urls.first() %}
  url: '{{ nearest }}'
{%- endif %}
  hosts:
{%- for url in etcd_urls %}
    - '{{ url }}'
{%- endfor %}
  cacert: '{{ ca }}'
  cert: '{{ patroni.cert_path() }}'
  key: '{{ patroni.key_path() }}'

# Used only when the cluster is created.
bootstrap:
  dcs: {{ cluster_settings }}
  initdb:
    - encoding: UTF8
    - data-checksums
    # Sorts text the same way with every version of the C library.
    - locale: C.UTF-8
    - locale-provider: builtin
    - builtin-locale: C.UTF-8

postgresql:
  listen: '{{ address }},127.0.0.1:{{ port }}'
  connect_address: '{{ address }}:{{ port }}'
  data_dir: '{{ data_directory }}'
  bin_dir: '{{ program_directory }}'
  pgpass: /var/lib/postgresql/ennead.pgpass
  use_unix_socket: true
  use_unix_socket_repl: true
  remove_data_directory_on_rewind_failure: true
  remove_data_directory_on_diverged_timelines: true
  before_stop: {{ super::slots::END_READERS_PATH }}
  callbacks:
    on_start: {{ role_changed }}
    on_stop: {{ role_changed }}
    on_role_change: {{ role_changed }}
  # Never from a repository: a node that keeps backups could forge them.
  create_replica_methods:
    - copy_primary
  copy_primary:
    command: {{ super::rejoin::COPY_PATH }}
    programs: '{{ program_directory }}'
    slot: '{{ slot }}'
  authentication:
    superuser:
      username: postgres
    replication:
      username: replicator
      sslcert: '{{ patroni.cert_path() }}'
      sslkey: '{{ patroni.key_path() }}'
      sslmode: verify-full
      sslrootcert: '{{ ca }}'
      # Saves a round trip when a replica in another site follows a new primary, whose commits wait for that.
      sslnegotiation: direct
    rewind:
      username: rewind
      sslcert: '{{ patroni.cert_path() }}'
      sslkey: '{{ patroni.key_path() }}'
      sslmode: verify-full
      sslrootcert: '{{ ca }}'
  parameters:
    unix_socket_directories: '{{ socket_directory }}'
    ssl: 'on'
    ssl_cert_file: '{{ server.cert_path() }}'
    ssl_key_file: '{{ server.key_path() }}'
    ssl_ca_file: '{{ ca }}'
    ssl_min_protocol_version: TLSv1.3
    password_encryption: scram-sha-256
    # A client that has not logged in yet takes a connection too.
    authentication_timeout: 10s
    huge_pages: 'off'
    # Compiling takes longer than most queries of an application, and delayed pg_rewind by seconds.
    jit: 'off'
    shared_buffers: {{ memory.shared_buffers_mib }}MB
    effective_cache_size: {{ memory.effective_cache_mib }}MB
    maintenance_work_mem: {{ memory.maintenance_work_mib }}MB
    work_mem: {{ memory.work_mib }}MB
    # For each session, so that one query cannot fill the disk.
    temp_file_limit: {{ vacuum.temporary_gb }}GB
    # By default, a table of a billion rows would wait for 200 million dead ones.
    autovacuum_vacuum_scale_factor: {{ vacuum.scale_factor }}
    autovacuum_vacuum_insert_scale_factor: {{ vacuum.scale_factor }}
    autovacuum_analyze_scale_factor: {{ vacuum.scale_factor }}
    autovacuum_max_workers: {{ vacuum.workers }}
    autovacuum_vacuum_cost_limit: {{ vacuum.cost_limit }}
    autovacuum_work_mem: {{ vacuum.work_mib }}MB
    # Whole pages are most of a large database's WAL, and commits wait until a replica has that.
    wal_compression: lz4
    # A dead client or replica is noticed after 60 + 3 x 10 s.
    tcp_keepalives_idle: 60
    tcp_keepalives_interval: 10
    tcp_keepalives_count: 3
    # Otherwise, a query runs on after its client has hung up, and keeps its connection and its locks.
    client_connection_check_interval: 1s
    # For replicas. Logical readers have their own, from `ALTER ROLE ALL`.
    wal_sender_timeout: 10s
    wal_receiver_timeout: 10s
    # How soon a replica retries if its new primary does not answer yet; the default is 5 s.
    wal_retrieve_retry_interval: 500ms
    # One journal entry for each message, even if it has several lines.
    log_destination: syslog
    syslog_split_messages: 'off'
    syslog_sequence_numbers: 'off'
    logging_collector: 'off'
    log_line_prefix: '%q%u@%d [%a] '
    # Logs slow queries with their plan. Unlike `log_min_duration_statement`, it never logs `ALTER ROLE ... PASSWORD`.
    session_preload_libraries: auto_explain
    auto_explain.log_min_duration: 1s
    auto_explain.log_parameter_max_length: 0
    log_checkpoints: 'on'
    log_lock_waits: 'on'
    # One for each database that an import follows, and one that copies their tables.
    max_logical_replication_workers: 10
    # Otherwise, a vacuum on the primary cancels long queries on replicas.
    hot_standby_feedback: 'on'
    shared_preload_libraries: '{{ preloaded }}'
    # The roles of people record everything. pgaudit leaves out passwords and the values of parameters.
    pgaudit.log: 'ddl, role'
    pgaudit.log_catalog: 'off'
    pgaudit.log_relation: 'on'
{%- if !audited_tables.is_empty() %}
    # pgaudit records what this role may do. `ennead-slots.service` grants it these tables.
    pgaudit.role: '{{ ennead_database::superuser::AUDIT_ROLE }}'
    ennead.audited_tables: '{{ audited_tables|join(" ") }}'
{%- endif %}
    # Such statements may contain passwords.
    pg_stat_statements.track_utility: 'off'
{%- if let Some(database) = cron_database %}
    cron.database_name: '{{ database }}'
    cron.use_background_workers: 'on'
{%- endif %}
{%- for (name, value) in settings %}
    {{ name }}: {{ value }}
{%- endfor %}
  pg_hba:
    - local all postgres peer
    # Before Patroni takes the lock, it queries the local instance's timeline over this connection.
    - local replication replicator peer map=members
    - local {{ PLATFORM }} {{ backup }} peer
    # The pooler on this node needs no password, so a password rotation does not affect it.
    - local {{ PLATFORM }} {{ pooler }} peer map={{ pooler_map }}
    # This role exists only once nothing can be written there.
    - local postgres +{{ GUESTS }} scram-sha-256
    - local {{ PLATFORM }},postgres,template1 all reject
    - local all {{ app }} peer map={{ pooler_map }}
    # The roles with which ennead acts as the owner of a database. Each has an account of the same name.
    - local all /^as- peer
    - host all postgres,/^as- all reject
    # Only the certificate counts: the others learn a new member's address, and its site, once it is healthy.
    - hostssl replication replicator all cert map=members
{%- for peer in peers %}
    - hostssl all rewind {{ peer }}/32 cert map=members
{%- endfor %}
{%- for worker in workers %}
    - hostssl {{ PLATFORM }} {{ crate::pooling::USER }} {{ worker }}/32 cert
{%- endfor %}
    - host all rewind,replicator,{{ pooler }},{{ backup }},{{ crate::pooling::USER }} all reject
    - local all rewind,replicator,{{ backup }} reject
{%- if let Some(database) = cron_database %}
    # Its owner can log in only so that jobs run.
    - local all "{{ database }}" reject
    - host all "{{ database }}" all reject
{%- endif %}
{%- for node in nodes %}
    - hostssl postgres +{{ GUESTS }} {{ node }}/32 scram-sha-256
{%- endfor %}
    - host postgres +{{ GUESTS }} {{ super::tunnel::SOURCE }}/32 scram-sha-256
    - host {{ PLATFORM }},postgres,template1 all all reject
    - local all all scram-sha-256
    - hostssl all all 127.0.0.1/32 scram-sha-256
{%- for node in nodes %}
    - hostssl all all {{ node }}/32 scram-sha-256
{%- endfor %}
    # The workers' tunnel, which has its own TLS.
    - host all all {{ super::tunnel::SOURCE }}/32 scram-sha-256
  pg_ident:
    - members postgres replicator
    - members {{ patroni.common_name }} replicator
    - members {{ patroni.common_name }} rewind
    - {{ pooler_map }} {{ pooler_user }} {{ app }}
    - {{ pooler_map }} {{ pooler_user }} {{ pooler }}

# Used if the device exists: see /etc/ennead/watchdog.
watchdog:
  # Without a replica that could take over, a reboot would only do harm.
  mode: '{% if peers.len() > 1 %}automatic{% else %}off{% endif %}'
  device: /dev/patroni-watchdog
  # Seconds before the lease ends. With more, a loop that waits twice for etcd and then for a replica reboots the node.
  safety_margin: 1
{%- if maintenance %}

# Until `ennead maintenance {{ name }} --end`, this member does not become the primary.
tags:
  nofailover: true
{%- else if is_at_home %}

# Of replicas with the same WAL, one in the home site becomes the primary.
tags:
  failover_priority: 2
{%- endif %}
