/**
 * The part of bench/cassandra.ts that runs in its own namespaces, in a temporary directory. When it
 * exits, the kernel kills the nodes.
 */
import { execFileSync } from 'node:child_process'
import { Cassandra } from './cassandra.ts'
import { Cluster } from './cluster.ts'
import { measureMembership } from './membership.ts'
import { Murmur } from './murmur.ts'

if (process.pid !== 1) throw new Error('Run bench/cassandra.ts, which creates the namespaces.')
execFileSync('ip', ['link', 'set', 'lo', 'up'])

const [name = '', client = '', classPath = ''] = process.argv.slice(2)
const system = name === 'cassandra' ? new Cassandra(classPath, client) : new Murmur()
await measureMembership(new Cluster(system), name, client)
// Exits once the records are written. The nodes would keep this process alive.
process.stdout.write('', () => process.exit())
