# The ring that ring.yml builds. A host's name here becomes its node's name.
murmur:
  hosts:
    db1: { ansible_host: 10.0.0.1, murmur_rack: r1 }
    db2: { ansible_host: 10.0.0.2, murmur_rack: r2 }
    db3: { ansible_host: 10.0.0.3, murmur_rack: r3 }
  vars:
    # Any settings of agent.yaml. A change restarts the agents, one at a time.
    murmur_settings: { kv: true }
    # Raise it to restart them without such a change, as after an upgrade.
    murmur_revision: 1
    # Name the datacenters: a bare factor changes its meaning when one is added.
    # To change a factor, run `murmur keyspace alter` first: the playbook stops at a conflict.
    murmur_keyspaces: { shop: dc1=3 }

# Move a host here to decommission it. To exchange it, also add a new host above, and name that as its successor.
# If an earlier node had the same name, also set murmur_host_id. Delete the line once the host has left.
murmur_retired:
  hosts:
    # db1: { ansible_host: 10.0.0.1, murmur_successor: db4 }
