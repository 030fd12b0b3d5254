# Settings for an agent in a cluster of several hosts. The file works unchanged on every host, once the cluster's
# join token is in /etc/murmur/join. Each key is also a flag of `murmur agent`: dataDir is --data-dir. Flags and
# environment variables such as MURMUR_RACK override this file. docs/settings.md lists all settings.

# The file with the join token; docs/install.md shows how to create it. The token contains the cluster's name, its
# encryption key and seed addresses, so only the agent's user may read the file.
join: /etc/murmur/join

# Holds this node's identity and rows. Never copy it to another host: of two agents with one identity, one stops.
dataDir: /var/lib/murmur

# Turns on the built-in key-value store. Without a store, the cluster keeps no rows.
# kv: true

# Datacenter and rack. A rack is a group of nodes that can fail together, for example with a switch. Neither can
# change while the node is a ring member.
# dc: fra1
# rack: r1

# The node's name, by default the host name. The cluster identifies a node by the host ID in its data directory, so
# the name and the address may change.
# name: db1

# The address for traffic between agents. With a join token, the default is port 7946 on all interfaces. Open it for
# both UDP and TCP. Set advertise if other agents reach this one at a different address.
# bind: 10.0.0.1:7946
# advertise: 203.0.113.7:7946

# Instead of a join token: a keyring, the cluster's name and two or three seeds, which may be the same on every host. A DNS name
# stands for all its addresses, and srv:_murmur._udp.example.org looks up SRV records. Names are resolved again while
# the agent runs.
# cluster: orders
# seeds:
#   - db1.example.org:7946
#   - db2.example.org:7946
#   - db3.example.org:7946

# The HTTP API. Without tokensFile it stays on loopback, and users other than root and the agent's can only read its reports.
# api: 127.0.0.1:7980

# The keys that encrypt traffic between agents, and the API tokens. docs/security.md shows how to create both files.
# keyring: /etc/murmur/keyring
# tokensFile: /etc/murmur/tokens

# How quickly failures are detected; use the same value on every host. lan is fast, calm tolerates longer pauses, and
# wan also tolerates slow links.
# profile: lan

# The log format: text, or json for log collectors.
# logFormat: text
