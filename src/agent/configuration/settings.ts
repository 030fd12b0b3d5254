/**
 * Every setting of an agent, declared once: from here come the flags, the variables, the keys of
 * the file and `--help`. The protocol's own numbers stand beside them under the same names.
 */
import { splitAddress } from '../../base/address.js'
import type { Declarations, Setting } from '../../base/settings.js'
import { utf8Length } from '../../base/utf8.js'
import { ringSettings } from '../../cluster/ring-settings.js'
import { NAME_MAX, USUAL_CLUSTER, USUAL_PLACE } from '../../gossip/identity.js'
import { gossipSettings } from '../../gossip/settings.js'
import { readService } from './service-text.js'
import { isCode, readJoinCode } from '../keys/join-code.js'

/** What is asked of an agent beside the protocol's numbers. */
export const ownSettings = {
  name: {
    kind: 'text',
    single: true,
    shape: 'NAME',
    default: '',
    problem: (value) => (value === '' ? undefined : nameProblem(value)),
    why:
      'What people call this node; by default the name of its host. Agents identify the node ' +
      'by its host id.',
  },
  bind: {
    kind: 'text',
    single: true,
    shape: 'HOST:PORT',
    default: '127.0.0.1:7946',
    problem: addressProblem,
    why:
      'Where to listen for other agents, with UDP and TCP on one port. Port 0 takes any free ' +
      'port.',
  },
  advertise: {
    kind: 'text',
    single: true,
    shape: 'HOST:PORT',
    default: '',
    problem: (value) => (value === '' ? undefined : addressProblem(value)),
    why:
      'Where other agents reach this one, if that is not the bind address; needed behind NAT ' +
      'and in some containers.',
  },
  service: {
    kind: 'list',
    single: true,
    shape: 'NAME:PORT',
    // Commands have commas, as in `check_load -w 5,4,3`.
    between: /\n|,(?=\s*(?:(?:\d[\d-]*)?[a-z][\w-]*:(?:[^\s,]+:)?\d+(?:[\s,]|$)|$))/i,
    default: [],
    problem: (value) => {
      const read = readService(value)
      return typeof read === 'string' ? read : undefined
    },
    why:
      'Services that run beside this agent, such as web:8080. The agent watches them, and all agents know which ' +
      'are up. Behind the port may stand how a service is checked, and tags: see docs/services.md.',
  },
  seeds: {
    kind: 'list',
    single: true,
    shape: 'HOST:PORT',
    default: [],
    problem: seedProblem,
    why:
      'Agents to contact first. A DNS name stands for all its addresses and is resolved again ' +
      'every 30 s; srv:_NAME._udp.DOMAIN asks for SRV records.',
  },
  cluster: {
    kind: 'text',
    shape: 'NAME',
    default: USUAL_CLUSTER,
    problem: nameProblem,
    why: 'Name of the cluster. Agents with different names never merge.',
  },
  dc: {
    kind: 'text',
    shape: 'NAME',
    default: USUAL_PLACE.dc,
    problem: nameProblem,
    why:
      'Datacenter of this node. While a node is a member of a ring, its datacenter, rack and ' +
      'number of tokens cannot change.',
  },
  rack: {
    kind: 'text',
    shape: 'NAME',
    default: USUAL_PLACE.rack,
    problem: nameProblem,
    why:
      'Rack of this node: nodes that may fail together, by a switch or a power supply. ' +
      'Replicas are spread over racks.',
  },
  tokens: {
    kind: 'number',
    unit: 'tokens',
    default: 16,
    min: 1,
    max: 1024,
    why: 'Number of tokens of this node. A node with more tokens gets more of the data.',
  },
  expect: {
    kind: 'number',
    unit: 'nodes',
    default: 0,
    min: 0,
    max: 1000,
    why:
      'How many nodes found the ring together; give all of them the same number. The ring is ' +
      'founded once all are there. With 0 the agent founds no ring; any agent joins a ring ' +
      'that exists.',
  },
  new: {
    kind: 'flag',
    single: true,
    default: false,
    why:
      'For the first host of a cluster: the agent founds a ring of one node and makes a key, ' +
      'and `murmur cluster code` shows how other hosts join. If the data directory belongs to ' +
      'a ring already, the node continues in that ring.',
  },
  join: {
    kind: 'text',
    path: true,
    single: true,
    shape: 'CODE',
    default: '',
    problem: codeProblem,
    why:
      'Joins the cluster of this code, or of the code in FILE. `murmur cluster code` shows the ' +
      'code on any host of the cluster. The code has addresses, the name and the key of the ' +
      'cluster: whoever reads it can be a full member. All users of a host can see flags, so ' +
      'use a file on a shared host.',
  },
  replace: {
    kind: 'text',
    single: true,
    shape: 'NODE',
    default: '',
    problem: (value) => (value === '' ? undefined : nameProblem(value)),
    why: 'Name or host id of a dead node. This new node takes its place in the ring.',
  },
  dataDir: {
    kind: 'text',
    path: true,
    single: true,
    shape: 'DIR',
    default: './murmur-data',
    problem: (value) => (value === '' ? 'is empty, give DIR' : undefined),
    why:
      'Where this node keeps its identity, the members that it knows, and its rows. Each agent ' +
      'needs a directory of its own.',
  },
  ephemeral: {
    kind: 'flag',
    default: false,
    why:
      'For containers without a volume: the agent keeps nothing on a disk, and each start is a new ' +
      'member. When it is told to end it leaves the ring, and if it is killed the others remove it. ' +
      'It keeps no rows.',
  },
  api: {
    kind: 'text',
    single: true,
    shape: 'HOST:PORT',
    default: '127.0.0.1:7980',
    problem: apiProblem,
    // MURMUR_API says whom commands ask; it is read too, where nothing else says it.
    variable: 'MURMUR_AGENT_API',
    why:
      'Where the HTTP API listens; unix:PATH for a Unix socket, which the user and group of ' +
      'the agent may use; off for no API. Without --tokens-file the API needs no login, and a ' +
      'new node opens it to other hosts only with --api-open.',
  },
  tokensFile: {
    kind: 'text',
    path: true,
    shape: 'FILE',
    default: '',
    why:
      'Who may use the HTTP API: one line for each token, as murmur access new writes them. ' +
      'The agent reads the file again when it changes. Without the file the API asks for no ' +
      'token.',
  },
  apiCert: {
    kind: 'text',
    path: true,
    shape: 'FILE',
    default: '',
    why:
      'Certificate of the HTTP API as PEM; the API then speaks HTTPS. The agent reads the file ' +
      'again when it changes. Without HTTPS, tokens can be read on the network.',
  },
  apiKey: {
    kind: 'text',
    path: true,
    shape: 'FILE',
    default: '',
    why: 'The private key of --api-cert, as PEM.',
  },
  apiOpen: {
    kind: 'flag',
    default: false,
    why:
      'Lets anybody who reaches the HTTP API from another host use all of it without a token. ' +
      'For a laboratory, or behind an access control of your own.',
  },
  apiHosts: {
    kind: 'list',
    shape: 'NAME',
    default: [],
    problem: (value) =>
      /^[\w.-]+$/.test(value) ? undefined : `${JSON.stringify(value)} is no name of a host`,
    why:
      'Names by which the HTTP API may be asked, besides IP addresses, localhost and the name ' +
      'of this host. Other names are refused, for web pages of other sites could use them to ' +
      'reach the API.',
  },
  apiStreams: {
    kind: 'number',
    unit: 'streams',
    default: 64,
    min: 1,
    max: 1024,
    rare: true,
    why:
      'How many programs may follow events at the same time (GET /v1/events), and as many ' +
      'again the records of the ring (GET /v1/watch). The agent keeps up to 256 KiB for a ' +
      'program that reads too slowly.',
  },
  consul: {
    kind: 'text',
    single: true,
    shape: 'HOST:PORT',
    default: '',
    problem: (value) => (value === '' ? undefined : addressProblem(value)),
    why:
      "Where Patroni finds the part of Consul's API that it uses, so that PostgreSQL fails " +
      'over without another store. Without this setting that API is off. As with --api, other ' +
      'hosts are let in only with --tokens-file or --api-open.',
  },
  dns: {
    kind: 'text',
    single: true,
    shape: 'HOST:PORT',
    default: '',
    problem: (value) => (value === '' ? undefined : addressProblem(value)),
    why:
      'Where to answer DNS, with UDP and TCP: web.murmur.internal has the addresses of the services named web ' +
      'that are up. Without this setting no DNS is answered. See docs/services.md.',
  },
  dnsZone: {
    kind: 'text',
    shape: 'DOMAIN',
    default: 'murmur.internal',
    rare: true,
    problem: (value) =>
      /^([a-z0-9-]{1,63}\.)*[a-z0-9-]{1,63}$/i.test(value)
        ? undefined
        : `${JSON.stringify(value)} is no domain, give one such as murmur.internal`,
    why: 'The domain that --dns answers for. Questions about others are refused.',
  },
  keyring: {
    kind: 'text',
    path: true,
    shape: 'FILE',
    default: '',
    why:
      'Keys with which agents encrypt their messages to each other; the same file for all ' +
      'agents of a cluster, made by murmur key new. The agent reads the file again when it ' +
      'changes. Without a keyring, whoever reaches the port of an agent can speak as a member.',
  },
  encryption: {
    kind: 'choice',
    default: 'auto',
    choices: ['auto', 'off', 'accept', 'prefer', 'require'],
    why:
      'What the keyring is used for. accept: receive encrypted messages, send plain ones. ' +
      'prefer: send encrypted messages, still receive plain ones. require: encrypted messages ' +
      'only. auto: what the keyring file says, else require.',
  },
  config: {
    kind: 'text',
    path: true,
    single: true,
    shape: 'FILE',
    default: '',
    why:
      'A .yaml, .yml or .json file with these same names. Variables and flags win over the ' +
      'file.',
  },
  program: {
    kind: 'text',
    path: true,
    shape: 'FILE',
    default: '',
    why:
      'A module of yours that runs inside `murmur agent`. Its default export is called with ' +
      'the agent, as `runAgent` returns it.',
  },
  healthFile: {
    kind: 'text',
    path: true,
    single: true,
    shape: 'FILE',
    default: '',
    rare: true,
    why:
      'A file that says `ready`, or why this agent is not ready, for a health check that does ' +
      'not ask the API, such as that of a container. It is written every 2 s; if it is older ' +
      'than 30 s, the agent stands still.',
  },
  record: {
    kind: 'text',
    path: true,
    single: true,
    shape: 'FILE',
    default: '',
    why:
      'Writes everything that reaches this node to FILE, for `murmur replay`; full segments ' +
      'become FILE.1, FILE.2 and so on. The recording has the contents of the packets: protect ' +
      'it like the network.',
  },
  recordSize: {
    kind: 'number',
    unit: 'MiB',
    default: 16,
    min: 1,
    max: 1024,
    rare: true,
    why: 'Size at which a segment of the recording ends and the next begins.',
  },
  recordKeep: {
    kind: 'number',
    unit: 'segments',
    default: 4,
    min: 1,
    max: 1000,
    rare: true,
    why: 'How many segments of the recording are kept, including the one being written.',
  },
  kv: {
    kind: 'flag',
    default: false,
    why:
      'Keeps rows in this agent: a small key-value store, replicated over the ring. Start all ' +
      'agents of a cluster with it, or none.',
  },
  storage: {
    kind: 'text',
    path: true,
    shape: 'ENGINE',
    default: '',
    problem: (value) => socketPathProblem(socketIn(value) ?? ''),
    why:
      'The engine that keeps the rows, with --kv: a module whose default export opens it, or ' +
      'unix:PATH for an engine in another process. By default LevelDB. Each agent may have ' +
      'another engine.',
  },
  ownData: {
    kind: 'flag',
    default: false,
    why:
      'A data plane of your own runs beside this agent. Movements of ranges wait until it ' +
      'confirms over the API that it has copied them.',
  },
  copyRate: {
    kind: 'number',
    unit: 'MiB/s',
    default: 32,
    min: 0,
    max: 100000,
    why:
      'Most MiB of rows that this node receives, and sends, in a second while ranges move; 0 ' +
      'for no limit. With more, ranges move sooner. If clients need the processor, the agent ' +
      'lowers the rate by itself, down to a sixteenth.',
  },
  copyLinkRate: {
    kind: 'number',
    unit: 'MiB/s',
    default: 0,
    min: 0,
    max: 100000,
    rare: true,
    why:
      'Most MiB of rows received from any one node in a second; 0 for no limit besides ' +
      'copyRate.',
  },
  copyParallel: {
    kind: 'number',
    unit: 'ranges',
    default: 4,
    min: 1,
    max: 64,
    rare: true,
    why: 'How many ranges are copied at a time; each takes up to about 4 MiB of memory.',
  },
  dataReserve: {
    kind: 'number',
    unit: 'MiB',
    default: 256,
    min: 0,
    max: 1048576,
    rare: true,
    why:
      'Free room that must stay on the disk. With less, rows are refused and movements wait, ' +
      'so that the store can still compact its files.',
  },
  lockTtl: {
    kind: 'number',
    unit: 'ms',
    // A node that stands still for longer is called down, and loses its locks by that: more would only delay the others.
    default: 5000,
    min: 2000,
    max: 60_000,
    rare: true,
    why:
      'If the host of this agent dies, others get its locks after this time. With less, others ' +
      'take over sooner, but the agent also loses its locks by a shorter pause.',
  },
  keepLocks: {
    kind: 'flag',
    default: false,
    rare: true,
    why:
      'If the process of this agent dies, others get its locks only after lockTtl, and no shell waits for its end. For ' +
      'programs whose child processes go on with the work.',
  },
  profile: {
    kind: 'choice',
    default: 'lan',
    choices: ['lan', 'calm', 'wan'],
    why:
      'How fast failures are declared. lan is fast, calm tolerates longer pauses, wan also ' +
      'tolerates slow links.',
  },
  logFormat: {
    kind: 'choice',
    default: 'text',
    choices: ['text', 'json'],
    why: 'json writes each event and each message as one line of JSON.',
  },
  logLevel: {
    kind: 'choice',
    default: 'info',
    choices: ['error', 'warn', 'info', 'debug'],
    why: 'Least severe level that is logged.',
  },
  logFile: {
    kind: 'text',
    path: true,
    single: true,
    shape: 'FILE',
    default: '',
    why:
      'Writes the log to FILE, and only errors to standard error too. Former files are named FILE.1, FILE.2 and so on. ' +
      'logrotate may rotate FILE instead.',
  },
  logSize: {
    kind: 'number',
    unit: 'MiB',
    default: 100,
    min: 0,
    max: 1_000_000,
    rare: true,
    why: 'Size at which the next log file begins; 0 for no limit.',
  },
  logAge: {
    kind: 'number',
    unit: 'days',
    default: 7,
    min: 0,
    max: 3650,
    rare: true,
    why:
      'Days after which the next log file begins, at midnight UTC: 1 for a file each day, 7 for one each week; 0 for ' +
      'no limit.',
  },
  logKeep: {
    kind: 'number',
    unit: 'files',
    default: 4,
    min: 1,
    max: 1000,
    rare: true,
    why: 'How many former log files are kept.',
  },
} as const satisfies Declarations

/** The whole table; the protocol's numbers are left out of `--help`. */
export const agentSettings = {
  ...ownSettings,
  ...rare(gossipSettings),
  ...rare(ringSettings),
}

/** Splits what follows `srv:`; undefined for any other seed. */
export function srvName(seed: string): string | undefined {
  return /^srv:((?:_[A-Za-z0-9-]+\.){2}[A-Za-z0-9._-]+)$/.exec(seed)?.[1]
}

/** Where the API listens. */
export type ApiPlace =
  | { readonly host: string; readonly port: number }
  /** A Unix socket. */
  | { readonly path: string }

/** Reads HOST:PORT, also within a URL, or `unix:PATH`; undefined for anything else. */
export function apiPlace(text: string): ApiPlace | undefined {
  // Without a slash `unix` is the name of a host: `unix:7980`.
  const path = /^unix:(.*\/.*)$/.exec(text)?.[1]
  if (path !== undefined) return { path }
  return splitAddress(text.replace(/^https?:\/\//, '').replace(/\/$/, ''))
}

/** The path in `unix:PATH`; undefined for other engines. */
export function socketIn(engine: string): string | undefined {
  return /^unix:(.+)$/.exec(engine)?.[1]
}

/** Longest path that every Unix takes: `sun_path` has 104 bytes on BSD and macOS, with a zero at its end. */
const SOCKET_PATH_BYTES = 103

function socketPathProblem(path: string): string | undefined {
  return utf8Length(path) > SOCKET_PATH_BYTES
    ? `the path of a socket has at most ${SOCKET_PATH_BYTES} bytes, give a shorter one`
    : undefined
}

function nameProblem(value: string): string | undefined {
  const size = utf8Length(value)
  if (size < 1 || size > NAME_MAX) return `${size} bytes long, give 1 to ${NAME_MAX} bytes`
  if (/[\p{Cc}\p{Zl}\p{Zp}]/u.test(value)) return 'holds control characters, give printable text'
  return value.trim() === value ? undefined : 'begins or ends with a space, give it without'
}

function addressProblem(value: string): string | undefined {
  if (splitAddress(value) !== undefined) return undefined
  const given = JSON.stringify(value)
  return `${given} is not valid, give HOST:PORT, port 0 to 65535, IPv6 as [::1]:7946`
}

function apiProblem(value: string): string | undefined {
  const place = value === 'off' ? undefined : apiPlace(value)
  if (value.startsWith('unix:') && place === undefined)
    return `${JSON.stringify(value)} is not valid, give a path with a slash, such as unix:./murmur.sock`
  if (place === undefined) return value === 'off' ? undefined : addressProblem(value)
  return 'path' in place ? socketPathProblem(place.path) : undefined
}

/** Never repeats what was given: it may be a code with one letter too few. */
function codeProblem(value: string): string | undefined {
  return value === '' || !isCode(value) || readJoinCode(value) !== undefined
    ? undefined
    : 'the code is not whole, copy it again from `murmur cluster code`'
}

function seedProblem(value: string): string | undefined {
  if (value.startsWith('srv:')) {
    return srvName(value) === undefined
      ? `${JSON.stringify(value)} is not valid, give srv:_NAME._udp.DOMAIN`
      : undefined
  }
  if (splitAddress(value)?.port === 0) return `${JSON.stringify(value)} has port 0, give 1 to 65535`
  return addressProblem(value)
}

/** The same settings, marked as rare: `--help` leaves them out. */
function rare<D extends Declarations>(table: D): D {
  const copies = Object.entries(table).map(([key, setting]): [string, Setting] => [
    key,
    { ...setting, rare: true },
  ])
  const marked = Object.fromEntries<Setting>(copies)
  if (!isLike(table, marked)) throw new TypeError('a marked table differs from its own')
  return marked
}

function isLike<D extends Declarations>(
  table: D,
  marked: Readonly<Record<string, Setting>>,
): marked is D {
  return Object.entries(table).every(([key, setting]) => marked[key]?.kind === setting.kind)
}
