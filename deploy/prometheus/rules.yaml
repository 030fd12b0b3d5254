# An alert for each finding of `murmur doctor`, named by its code. `for` is how long a finding may last before
# the alert fires; change it as you like. Every agent reports what it finds: the annotation `agents` says how
# many do, and the label `node` names the node concerned. An alert is critical if the doctor calls the finding
# grave. docs/monitoring.md says how to use this file.
groups:
  - name: murmur
    rules:
      # Where no agent can be asked, nobody reports a finding.
      - alert: agents.silent
        expr: max by (cluster) (up{job="murmur"}) == 0 or absent(murmur_info)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Prometheus gets no answer of any agent, so no other alert can fire
          runbook: docs/monitoring.md#alerts

      - alert: bind.loopback
        expr: count by (cluster, node, grave) (murmur_findings{code="bind.loopback"})
        for: 5m
        labels: &labels
          severity: '{{ if eq $labels.grave "true" }}critical{{ else }}warning{{ end }}'
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}an agent listens on loopback, and its seeds are on other hosts'
          runbook: docs/runbook.md#bindloopback
          agents: '{{ $value }}'

      - alert: udp.blocked
        expr: count by (cluster, node, grave) (murmur_findings{code="udp.blocked"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a seed takes TCP connections and does not answer UDP'
          runbook: docs/runbook.md#udpblocked
          agents: '{{ $value }}'

      - alert: member.unreached
        expr: count by (cluster, node, grave) (murmur_findings{code="member.unreached"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a member is suspected again and again: messages to it do not arrive'
          runbook: docs/runbook.md#memberunreached
          agents: '{{ $value }}'

      - alert: member.suspected
        expr: count by (cluster, node, grave) (murmur_findings{code="member.suspected"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a member is suspected again and again, and refutes it each time'
          runbook: docs/runbook.md#membersuspected
          agents: '{{ $value }}'

      - alert: node.stalled
        expr: count by (cluster, node, grave) (murmur_findings{code="node.stalled"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a node stands still from time to time'
          runbook: docs/runbook.md#nodestalled
          agents: '{{ $value }}'

      - alert: api.open
        expr: count by (cluster, node, grave) (murmur_findings{code="api.open"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}anybody who reaches the API of a node from another host can stop the node and change the ring'
          runbook: docs/runbook.md#apiopen
          agents: '{{ $value }}'

      - alert: seed.foreign
        expr: count by (cluster, agent, grave) (murmur_findings{code="seed.foreign"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.agent }}{{ . }}: {{ end }}a seed of the asked agent belongs to another cluster'
          runbook: docs/runbook.md#seedforeign
          agents: '{{ $value }}'

      - alert: program.too-old
        expr: count by (cluster, agent, grave) (murmur_findings{code="program.too-old"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.agent }}{{ . }}: {{ end }}the ring uses features that the asked agent does not know'
          runbook: docs/runbook.md#programtoo-old
          agents: '{{ $value }}'

      - alert: features.unused
        expr: count by (cluster, node, grave) (murmur_findings{code="features.unused"})
        for: 24h
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}all members support a newer feature level than the ring uses'
          runbook: docs/runbook.md#featuresunused
          agents: '{{ $value }}'

      - alert: ring.none
        expr: count by (cluster, agent, grave) (murmur_findings{code="ring.none"})
        for: 15m
        labels: *labels
        annotations:
          summary: '{{ with $labels.agent }}{{ . }}: {{ end }}there is no ring yet'
          runbook: docs/runbook.md#ringnone
          agents: '{{ $value }}'

      - alert: ring.several
        expr: count by (cluster, agent, grave) (murmur_findings{code="ring.several"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.agent }}{{ . }}: {{ end }}an agent without a ring reaches two rings with the same name'
          runbook: docs/runbook.md#ringseveral
          agents: '{{ $value }}'

      - alert: ring.founding
        expr: count by (cluster, agent, grave) (murmur_findings{code="ring.founding"})
        for: 15m
        labels: *labels
        annotations:
          summary: '{{ with $labels.agent }}{{ . }}: {{ end }}the ring is not founded yet: this agent waits for the other founders'
          runbook: docs/runbook.md#ringfounding
          agents: '{{ $value }}'

      - alert: ring.too-large
        expr: count by (cluster, agent, grave) (murmur_findings{code="ring.too-large"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.agent }}{{ . }}: {{ end }}no ring can be founded: the nodes want more tokens than a record can hold'
          runbook: docs/runbook.md#ringtoo-large
          agents: '{{ $value }}'

      - alert: ring.foreign
        expr: count by (cluster, node, grave) (murmur_findings{code="ring.foreign"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a node belongs to another ring with the same name'
          runbook: docs/runbook.md#ringforeign
          agents: '{{ $value }}'

      - alert: ring.frozen
        expr: count by (cluster, node, grave) (murmur_findings{code="ring.frozen"})
        for: 1m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}the ring cannot change: too few voters are up'
          runbook: docs/runbook.md#ringfrozen
          agents: '{{ $value }}'

      - alert: ring.uneven
        expr: count by (cluster, node, grave) (murmur_findings{code="ring.uneven"})
        for: 1d
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}the fullest node holds much more than the mean of its rack'
          runbook: docs/runbook.md#ringuneven
          agents: '{{ $value }}'

      - alert: voters.few
        expr: count by (cluster, node, grave) (murmur_findings{code="voters.few"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}if one more voter fails, the ring cannot change'
          runbook: docs/runbook.md#votersfew
          agents: '{{ $value }}'

      - alert: voter.mute
        expr: count by (cluster, node, grave) (murmur_findings{code="voter.mute"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a voter does not vote: its disk failed, or is an old copy'
          runbook: docs/runbook.md#votermute
          agents: '{{ $value }}'

      - alert: locks.frozen
        expr: count by (cluster, node, grave) (murmur_findings{code="locks.frozen"})
        for: 1m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}no lock can be granted: too few voters of the locks are up'
          runbook: docs/runbook.md#locksfrozen
          agents: '{{ $value }}'

      - alert: locks.old-disk
        expr: count by (cluster, node, grave) (murmur_findings{code="locks.old-disk"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a node no longer votes on locks: its disk is an old copy'
          runbook: docs/runbook.md#locksold-disk
          agents: '{{ $value }}'

      - alert: locks.resting
        expr: count by (cluster, node, grave) (murmur_findings{code="locks.resting"})
        # It lasts for a minute.
        for: 0s
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}voters of the locks are up, and grant none for about a minute'
          runbook: docs/runbook.md#locksresting
          agents: '{{ $value }}'

      - alert: database.unwritable
        expr: count by (cluster, database, grave) (murmur_findings{code="database.unwritable"})
        # Longer than a switchover takes.
        for: 30s
        labels: *labels
        annotations:
          summary: '{{ $labels.database }} takes no writes'
          runbook: docs/runbook.md#databaseunwritable
          agents: '{{ $value }}'

      - alert: databases.full
        expr: count by (cluster, node, grave) (murmur_findings{code="databases.full"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}the store in which Patroni keeps its databases is nearly full'
          runbook: docs/runbook.md#databasesfull
          agents: '{{ $value }}'

      - alert: service.failing
        expr: count by (cluster, node, grave) (murmur_findings{code="service.failing"})
        for: 1m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a service that runs beside a node fails'
          runbook: docs/runbook.md#servicefailing
          agents: '{{ $value }}'

      - alert: record.doubted
        expr: count by (cluster, node, grave) (murmur_findings{code="record.doubted"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a node has a record of the ring that the voters do not confirm'
          runbook: docs/runbook.md#recorddoubted
          agents: '{{ $value }}'

      - alert: ranges.degraded
        expr: count by (cluster, node, grave) (murmur_findings{code="ranges.degraded"})
        for: 10m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}ranges miss a copy, but each still has a majority'
          runbook: docs/runbook.md#rangesdegraded
          agents: '{{ $value }}'

      - alert: ranges.unavailable
        expr: count by (cluster, node, grave) (murmur_findings{code="ranges.unavailable"})
        for: 1m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}some ranges have no majority of their copies'
          runbook: docs/runbook.md#rangesunavailable
          agents: '{{ $value }}'

      - alert: keyspace.few-nodes
        expr: count by (cluster, node, grave) (murmur_findings{code="keyspace.few-nodes"})
        for: 1h
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a keyspace wants more copies than there are nodes'
          runbook: docs/runbook.md#keyspacefew-nodes
          agents: '{{ $value }}'

      - alert: node.down
        expr: count by (cluster, node, grave) (murmur_findings{code="node.down"})
        for: 2m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a member is down'
          runbook: docs/runbook.md#nodedown
          agents: '{{ $value }}'

      - alert: node.expiring
        expr: count by (cluster, node, grave) (murmur_findings{code="node.expiring"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a member that is down will be removed soon (autoReplace)'
          runbook: docs/runbook.md#nodeexpiring
          agents: '{{ $value }}'

      - alert: node.behind
        expr: count by (cluster, node, grave) (murmur_findings{code="node.behind"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a node holds an older record of the ring'
          runbook: docs/runbook.md#nodebehind
          agents: '{{ $value }}'

      - alert: store.behind
        expr: count by (cluster, node, grave) (murmur_findings{code="store.behind"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}the store of a node uses an older record of the ring than the node'
          runbook: docs/runbook.md#storebehind
          agents: '{{ $value }}'

      - alert: node.outside
        expr: count by (cluster, node, grave) (murmur_findings{code="node.outside"})
        for: 1h
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a node is no member of the ring'
          runbook: docs/runbook.md#nodeoutside
          agents: '{{ $value }}'

      - alert: node.banned
        expr: count by (cluster, node, grave) (murmur_findings{code="node.banned"})
        for: 1h
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a node that left the ring, or was removed, still runs or is still listed'
          runbook: docs/runbook.md#nodebanned
          agents: '{{ $value }}'

      - alert: name.shared
        expr: count by (cluster, node, grave) (murmur_findings{code="name.shared"})
        for: 1h
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}several members have the same name'
          runbook: docs/runbook.md#nameshared
          agents: '{{ $value }}'

      - alert: settings.differ
        expr: count by (cluster, node, grave) (murmur_findings{code="settings.differ"})
        for: 1h
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a member was started with another --dc, --rack or --tokens than the ring has for it'
          runbook: docs/runbook.md#settingsdiffer
          agents: '{{ $value }}'

      - alert: intent.waits
        expr: count by (cluster, node, grave) (murmur_findings{code="intent.waits"})
        for: 1h
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a requested change of the ring waits'
          runbook: docs/runbook.md#intentwaits
          agents: '{{ $value }}'

      - alert: movement.waits
        expr: count by (cluster, node, grave) (murmur_findings{code="movement.waits"})
        for: 1h
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a movement of ranges waits'
          runbook: docs/runbook.md#movementwaits
          agents: '{{ $value }}'

      - alert: copy.waits
        expr: count by (cluster, node, grave) (murmur_findings{code="copy.waits"})
        for: 15m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a copy of rows waits'
          runbook: docs/runbook.md#copywaits
          agents: '{{ $value }}'

      - alert: clock.differs
        expr: count by (cluster, node, grave) (murmur_findings{code="clock.differs"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}the clock of a node differs by more than a minute from most others'
          runbook: docs/runbook.md#clockdiffers
          agents: '{{ $value }}'

      - alert: clock.refused
        expr: count by (cluster, node, grave) (murmur_findings{code="clock.refused"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a node started with a clock more than a year ahead, and the others ignore it'
          runbook: docs/runbook.md#clockrefused
          agents: '{{ $value }}'

      - alert: encryption.partial
        expr: count by (cluster, node, grave) (murmur_findings{code="encryption.partial"})
        for: 1d
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}some agents still send or accept messages that are not encrypted'
          runbook: docs/runbook.md#encryptionpartial
          agents: '{{ $value }}'

      - alert: key.rotation
        expr: count by (cluster, node, grave) (murmur_findings{code="key.rotation"})
        for: 1d
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}the exchange of a key is not finished'
          runbook: docs/runbook.md#keyrotation
          agents: '{{ $value }}'

      - alert: key.unknown
        expr: count by (cluster, node, grave) (murmur_findings{code="key.unknown"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}two nodes have different keyrings, and do not hear each other'
          runbook: docs/runbook.md#keyunknown
          agents: '{{ $value }}'

      - alert: keyring.refused
        expr: count by (cluster, node, grave) (murmur_findings{code="keyring.refused"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a node cannot read its keyring, and continues with the former keys'
          runbook: docs/runbook.md#keyringrefused
          agents: '{{ $value }}'

      - alert: certificate.ends
        expr: count by (cluster, node, grave) (murmur_findings{code="certificate.ends"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}the certificate of the API of a node ends soon, or has ended'
          runbook: docs/runbook.md#certificateends
          agents: '{{ $value }}'

      - alert: certificate.refused
        expr: count by (cluster, node, grave) (murmur_findings{code="certificate.refused"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a node cannot read the new certificate of its API, and continues with the former one'
          runbook: docs/runbook.md#certificaterefused
          agents: '{{ $value }}'

      - alert: tokens.refused
        expr: count by (cluster, node, grave) (murmur_findings{code="tokens.refused"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a node cannot read its tokens file, or a line of it'
          runbook: docs/runbook.md#tokensrefused
          agents: '{{ $value }}'

      - alert: address.shut
        expr: count by (cluster, node, grave) (murmur_findings{code="address.shut"})
        for: 1m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a node no longer listens at one of its addresses'
          runbook: docs/runbook.md#addressshut
          agents: '{{ $value }}'

      - alert: disk.failing
        expr: count by (cluster, node, grave) (murmur_findings{code="disk.failing"})
        for: 1m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a node could not write its state to its disk'
          runbook: docs/runbook.md#diskfailing
          agents: '{{ $value }}'

      - alert: state.lost
        expr: count by (cluster, node, grave) (murmur_findings{code="state.lost"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}the disk of a node has lost writes to its state'
          runbook: docs/runbook.md#statelost
          agents: '{{ $value }}'

      - alert: rows.refused
        expr: count by (cluster, node, grave) (murmur_findings{code="rows.refused"})
        for: 1m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a node refuses rows: its disk is too full, or its store fails'
          runbook: docs/runbook.md#rowsrefused
          agents: '{{ $value }}'

      - alert: rows.engine
        expr: count by (cluster, node, grave) (murmur_findings{code="rows.engine"})
        for: 1m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}the engine under the rows of a node breaks a rule of its contract'
          runbook: docs/runbook.md#rowsengine
          agents: '{{ $value }}'

      - alert: replica.behind
        expr: count by (cluster, node, grave) (murmur_findings{code="replica.behind"})
        for: 1h
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a replica may lack rows that were written while it was away'
          runbook: docs/runbook.md#replicabehind
          agents: '{{ $value }}'

      - alert: copies.unproved
        expr: count by (cluster, node, grave) (murmur_findings{code="copies.unproved"})
        for: 1h
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}the copies of a keyspace were not proved equal for a day'
          runbook: docs/runbook.md#copiesunproved
          agents: '{{ $value }}'

      - alert: rows.damaged
        expr: count by (cluster, node, grave) (murmur_findings{code="rows.damaged"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a node found damaged rows on its disk'
          runbook: docs/runbook.md#rowsdamaged
          agents: '{{ $value }}'

      - alert: rows.lost
        expr: count by (cluster, node, grave) (murmur_findings{code="rows.lost"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a replica had lost rows'
          runbook: docs/runbook.md#rowslost
          agents: '{{ $value }}'

      - alert: rows.old-disk
        expr: count by (cluster, node, grave) (murmur_findings{code="rows.old-disk"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}a replica came back with an earlier copy of its rows'
          runbook: docs/runbook.md#rowsold-disk
          agents: '{{ $value }}'

      - alert: data.mixed
        expr: count by (cluster, node, grave) (murmur_findings{code="data.mixed"})
        for: 5m
        labels: *labels
        annotations:
          summary: '{{ with $labels.node }}{{ . }}: {{ end }}the members do not all keep rows in the same way'
          runbook: docs/runbook.md#datamixed
          agents: '{{ $value }}'
