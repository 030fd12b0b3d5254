# /etc/patroni/config.yml for the host 10.0.0.1. On other hosts only `name` and the addresses
# differ.
scope: shop
name: pg1

# The agent of this host: `consul: 127.0.0.1:8500` in its agent.yaml.
consul:
  host: 127.0.0.1:8500
  token: API-TOKEN # with the role rows

restapi:
  listen: 10.0.0.1:8008
  connect_address: 10.0.0.1:8008
  # Anyone who can reach this port can read. Changes need these credentials, which `patronictl`
  # reads from this file.
  authentication:
    username: patroni
    password: change-me-4

bootstrap:
  dcs:
    # A primary is replaced after this many seconds of silence. Patroni's minimum is 20.
    ttl: 30
    loop_wait: 10
    retry_timeout: 10
    # No acknowledged write is lost when the primary fails, as long as one replica keeps up. Without
    # such a replica the primary continues alone, and failover is disabled. With
    # `synchronous_mode_strict: true` it rejects writes instead.
    synchronous_mode: true
    postgresql:
      use_pg_rewind: true
  initdb:
    - encoding: UTF8
    - data-checksums
    # Without these, every local user could connect without a password.
    - auth-local: peer
    - auth-host: scram-sha-256
  pg_hba:
    - host all all 10.0.0.0/24 scram-sha-256
    - host replication replicator 10.0.0.0/24 scram-sha-256

postgresql:
  listen: 10.0.0.1:5432
  connect_address: 10.0.0.1:5432
  data_dir: /var/lib/postgresql/shop
  # Debian 12 has PostgreSQL 15, and Debian 13 has 17.
  bin_dir: /usr/lib/postgresql/15/bin
  pgpass: /var/lib/postgresql/shop.pgpass
  # Choose your own passwords, the same on all hosts. Anyone who can read this file can read the
  # database.
  authentication:
    superuser:
      username: postgres
      password: change-me-1
    replication:
      username: replicator
      password: change-me-2
    rewind:
      username: rewinder
      password: change-me-3
