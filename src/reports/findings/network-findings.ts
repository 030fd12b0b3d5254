/** Findings about connectivity between agents. */
import { SAFE_STOP_COMMAND } from '../../base/text/advice.ts'
import { formatCount } from '../../base/text/quantity.ts'
import { splitAddress } from '../../base/address.ts'
import { formatList } from '../../base/text/format-list.ts'
import type { Address } from '../../base/machine.ts'
import { command, msg, remoteCommand, setting, type MessageText } from '../../base/text/message.ts'
import type { HostId } from '../../gossip/identity.ts'
import { defineFinding, EXAMPLE_HOST_ID, type NodeEvidence } from './definition.ts'

function parsePort(address: Address): number {
  return splitAddress(address)?.port ?? 0
}

export interface RefutedSuspicions extends NodeEvidence {
  readonly address: Address
  /** Present if this agent uses the member's internal address instead of `address`. */
  readonly internalAddress?: Address
  /** Refuted suspicions in the last five minutes. */
  readonly suspicions: number
}

function describeSuspicions({ node, suspicions }: RefutedSuspicions): string {
  return `${node} was suspected ${suspicions} times in 5 minutes and refuted it each time`
}

/** A seed that this agent cannot gossip with. */
type UnreachableSeed = { readonly seed: Address } & (
  | { readonly reason: 'no-udp-reply' }
  | { readonly reason: 'ipv6-seed'; readonly bind: Address }
  | { readonly reason: 'keyring-only-here' | 'keyring-only-there'; readonly isMember: boolean }
)

function describeUnreachableSeed({ seed, reason }: UnreachableSeed): string {
  switch (reason) {
    case 'no-udp-reply':
      return `Seed ${seed} accepts TCP connections but does not respond over UDP`
    case 'ipv6-seed':
      return `Seed ${seed} has an IPv6 address, but this agent listens only on IPv4`
    case 'keyring-only-here':
      return `This agent has a keyring, but the agent at ${seed} has none`
    case 'keyring-only-there':
      return `This agent has no keyring, but the agent at ${seed} has one`
  }
}

/**
 * Steps for two members of which only one has a keyring. Neither can tell which configuration is
 * correct.
 */
/** A host that started without its data directory may have created a new ring, with a new key. */
export const CHECK_FOR_LONE_RING = msg`Run ${remoteCommand('doctor')} on both hosts. If one reports that it
  bootstrapped a ring alone, follow the steps shown there instead`

export const COMPARE_KEYRINGS = [
  msg`Run ${remoteCommand('status')} on both hosts. Do not change the agent that reaches the rest of
    the cluster`,
  CHECK_FOR_LONE_RING,
  msg`Give the other agent the same keyring file, or ${setting('encryption', 'off')} if the cluster
    has none`,
]

function fixUnreachableSeed(evidence: UnreachableSeed): readonly MessageText[] {
  if (evidence.reason === 'no-udp-reply')
    return [
      'Check that the agent of the seed is running and not paused',
      msg`Check that ${setting('seeds')} has its gossip port, and not the port of its API`,
      `Open UDP port ${parsePort(evidence.seed)} between the two hosts, in both directions`,
    ]
  if (evidence.reason === 'ipv6-seed')
    return [
      msg`Restart the agent with ${setting('bind', `[::]:${parsePort(evidence.bind)}`)}, which covers
        IPv4 and IPv6, or use an IPv4 address of the seed`,
    ]
  if (evidence.isMember) return COMPARE_KEYRINGS
  return evidence.reason === 'keyring-only-here'
    ? [
        msg`Restart this agent with ${setting('encryption', 'off')}, and without ${setting('keyring')}
          and ${setting('join')}`,
      ]
    : [
        'Copy the keyring file from that host',
        msg`Restart this agent with ${setting('keyring', 'FILE')}, and without
          ${setting('encryption', 'off')}`,
      ]
}

/** Two members that are up but reach each other only through others. */
export interface BrokenLinkEvidence {
  readonly between: readonly [string, string]
  readonly addresses: readonly [Address, Address]
  /** Some of the members that reach both. */
  readonly relays: readonly string[]
}

/** How many links the text of a finding names. */
const MAX_NAMED_LINKS = 3

function describeBrokenLink({ between: [one, other], relays }: BrokenLinkEvidence): string {
  const through = relays.length === 1 ? ` except through ${formatList(relays)}` : ' directly'
  return `${one} and ${other} cannot reach each other${through}`
}

/** A member that is up, but to which the reporting agent cannot connect. */
export interface BlockedTcpLink {
  readonly name: string
  readonly hostId: string
  /** The address that the reporting agent uses. */
  readonly address: Address
  readonly connection: 'refused' | 'silent'
}

function describeBlockedTcpLink({ name, address, connection }: BlockedTcpLink): string {
  return `${name} at ${address} (${connection === 'refused' ? 'refused' : 'timed out'})`
}

export const NETWORK_FINDINGS = {
  'bind.loopback': defineFinding<{ readonly bind: Address; readonly seed: Address }>({
    summary: 'an agent listens on loopback, but its seeds are on other hosts',
    critical: true,
    cause: ({ bind, seed }) =>
      `Listening on loopback (${bind}), but seed ${seed} is on another host`,
    impact: 'The agent cannot join the cluster.',
    steps: ({ bind, seed }) => {
      const wildcard = splitAddress(seed)?.host.includes(':') === true ? '[::]' : '0.0.0.0'
      return [
        msg`Restart the agent with ${setting('bind', `${wildcard}:${parsePort(bind)}`)}. Unless the
          cluster uses a keyring, anyone who can reach that port can act as a member`,
      ]
    },
    runbook: {
      examples: [{ bind: '127.0.0.1:7946', seed: '10.0.0.1:7946' }],
      check: '`murmur info` shows its address.',
    },
  }),

  'udp.blocked': defineFinding<UnreachableSeed>({
    summary: 'a seed accepts TCP connections but does not respond over UDP',
    critical: true,
    cause: describeUnreachableSeed,
    impact: 'The agent cannot gossip with this seed.',
    steps: fixUnreachableSeed,
    runbook: {
      examples: [
        { seed: '10.0.0.1:7946', reason: 'no-udp-reply' },
        { seed: '10.0.0.1:7946', reason: 'keyring-only-there', isMember: false },
        { seed: '[fd00::1]:7946', reason: 'ipv6-seed', bind: '0.0.0.0:7946' },
      ],
      background:
        'Silence over UDP counts only if the seed responds promptly over TCP, so a seed that is ' +
        'merely slow does not cause this finding.',
      check: 'The field `seeds` of `murmur gossipinfo --json` shows the state of each seed.',
    },
  }),

  'seed.http': defineFinding<{ readonly seed: Address }>({
    summary: 'a seed has the port of an HTTP API instead of a gossip port',
    critical: true,
    cause: ({ seed }) => `Seed ${seed} is the address of an HTTP API, not a gossip address`,
    impact: 'The agent cannot join through this seed.',
    steps: () => [
      msg`Run ${remoteCommand('info')} on the host of the seed. Its line Address has the gossip port`,
      msg`Restart this agent with that port in ${setting('seeds')}`,
    ],
    runbook: {
      examples: [{ seed: '10.0.0.1:7980' }],
      background:
        'If that API serves HTTPS, the same mistake is reported as [udp.blocked](#udpblocked) ' +
        'instead.',
      check: 'The default gossip port is 7946, and that of the API is 7980.',
    },
  }),

  'tcp.blocked': defineFinding<{ readonly links: readonly BlockedTcpLink[] }>({
    summary: 'an agent cannot exchange data over TCP with a member that is up',
    critical: true,
    cause: ({ links }) =>
      `Cannot exchange data over TCP with ${formatList(links.map(describeBlockedTcpLink))}`,
    impact: 'Joins, ring changes, locks and requests that need this link wait or fail.',
    steps: ({ links }) => [
      `Allow TCP connections from that agent's host to ${formatList(links.map(({ address }) => address))}, with packets as large as the MTU. Every agent must be able to connect to every other`,
    ],
    runbook: {
      examples: [
        {
          links: [
            { name: 'n3', hostId: EXAMPLE_HOST_ID, address: '10.0.0.3:7946', connection: 'silent' },
          ],
        },
      ],
      background:
        'The finding appears only if the member responds promptly over UDP, so a member that is ' +
        'merely slow does not cause it. It follows about 25 s after a connection has failed or ' +
        'stalled. On a link without traffic, it can take much longer.',
      check:
        'Look at the firewalls on the way from that agent to the member. If a connection opens, ' +
        'look for a tunnel that drops large packets in either direction.',
    },
  }),

  'seed.foreign': defineFinding<{
    readonly seed: Address
    /** The cluster name of this agent, if the reporter knows it. */
    readonly cluster?: string
    /** Whether this agent has no ring yet, so that it could still join the seed's cluster. */
    readonly canSwitch: boolean
  }>({
    summary: 'a seed belongs to a different cluster',
    critical: true,
    cause: ({ seed, cluster }) =>
      `Seed ${seed} belongs to a different cluster${cluster === undefined ? '' : ` than ${cluster}`}`,
    impact: 'The agent cannot join through this seed. The two clusters stay separate.',
    steps: ({ canSwitch }) => [
      'Give this agent seeds from its own cluster',
      canSwitch
        ? msg`To join the seed's cluster instead, restart with its ${setting('cluster')} and an
            empty ${setting('dataDir')}`
        : '',
    ],
    runbook: {
      examples: [{ seed: '10.0.0.1:7946', cluster: 'shop', canSwitch: true }],
      check: "`murmur info` on each of the two agents shows its cluster's name.",
    },
  }),

  'member.unreached': defineFinding<
    RefutedSuspicions & { readonly connection: 'refused' | 'silent' }
  >({
    summary: 'a member is suspected repeatedly because messages do not reach it',
    critical: false,
    cause: (evidence) =>
      `${describeSuspicions(evidence)}; connections to its ` +
      (evidence.internalAddress === undefined
        ? `advertised address ${evidence.address} `
        : `internal address ${evidence.internalAddress} `) +
      (evidence.connection === 'refused' ? 'are refused' : 'time out'),
    impact: 'Requests to the node may fail, and it may be marked down.',
    steps: ({ address, internalAddress }) => [
      `Open port ${parsePort(internalAddress ?? address)} on its host for UDP and TCP`,
      internalAddress === undefined
        ? msg`If it is behind NAT, restart it with ${setting('advertise', 'HOST:PORT')}, using an
        address that the other nodes can reach`
        : msg`If that address is wrong, restart it with ${setting('advertiseInternal', 'HOST:PORT')}`,
    ],
    runbook: {
      examples: [{ node: 'n3', address: '10.0.0.3:7946', suspicions: 3, connection: 'refused' }],
      background:
        'The messages that the member sends do arrive. A container often advertises an address ' +
        'that other hosts cannot reach.',
      check: '`murmur explain n3` shows the advertised address.',
    },
  }),

  'cluster.overloaded': defineFinding<{ readonly latenessMs: number }>({
    summary: 'several members keep responding later than usual',
    critical: false,
    cause: ({ latenessMs }) =>
      `Several members have responded late for a minute or more, most recently by ${latenessMs} ms`,
    impact: 'Gossip spreads more slowly, and a dead host is marked down later.',
    steps: () => [
      "Check the CPU load of the agents' hosts, including this one, and whether the network between them is congested or loses packets",
    ],
    runbook: {
      examples: [{ latenessMs: 800 }],
      background:
        'The finding ends after a minute without an [overload](detection.md#under-overload). ' +
        "Each agent reports only what it sees itself, so if just one does, look at that agent's " +
        'host and link first.',
      check:
        '`murmur failuredetector` shows how much longer a dead host goes undetected. On the ' +
        'hosts, look at the run queue (`r`) and steal time (`st`) in `vmstat 1`, and compare ' +
        'the round trips of `ping` with the usual ones.',
      fix: ['Give the agents more CPU, or reduce the traffic that congests their network'],
    },
  }),

  'member.suspected': defineFinding<RefutedSuspicions & { readonly hasAnsweredUdp: boolean }>({
    summary: 'a member is suspected repeatedly and refutes each suspicion',
    critical: false,
    cause: (evidence) => `${describeSuspicions(evidence)}: it responds late`,
    impact: 'Requests to the node may be slow, and it may be marked down.',
    steps: ({ address, hasAnsweredUdp }) => [
      'Check the load of its host',
      'Check the network for packet loss',
      hasAnsweredUdp ? '' : `Check that UDP port ${parsePort(address)} is open`,
      msg`If live nodes are still marked down, raise the threshold with ${command('config set phiThreshold', 'PHI')}`,
    ],
    runbook: {
      examples: [{ node: 'n3', address: '10.0.0.3:7946', suspicions: 3, hasAnsweredUdp: true }],
      background: 'A higher threshold [has a cost](detection.md#tune-the-detector).',
      check: "Run `murmur explain n3`. On the member's host, run `murmur info` and `vmstat 1`.",
    },
  }),

  'member.silent': defineFinding<
    NodeEvidence & { readonly toleratedSeconds: number; readonly setting: string }
  >({
    summary: 'a member does not respond, but is not marked down yet',
    critical: false,
    cause: ({ node, toleratedSeconds, setting: name }) =>
      `${node} has not responded for several seconds. Because of ${name}, it is marked down only after about ${toleratedSeconds} s`,
    impact: 'Until then, requests may still go to it, and its services stay in DNS.',
    steps: ({ node }) => [
      msg`Check that the host of ${node} is running and reachable`,
      msg`Run ${command('explain', node)} to see how long its silence is tolerated, and why`,
    ],
    runbook: {
      examples: [{ node: 'n3', toleratedSeconds: 60, setting: 'phiAcceptablePause' }],
      background:
        'The finding begins once a member has been suspected for 5 s, and ends when it responds or ' +
        'is marked down. If that takes too long, [tune the detector](detection.md#tune-the-detector).',
      check: '`murmur status` shows the member as suspected.',
    },
  }),

  'link.broken': defineFinding<{
    /** The links with the fewest relays. */
    readonly links: readonly BrokenLinkEvidence[]
    readonly total: number
  }>({
    summary: 'some members reach each other only through a third',
    critical: ({ links }) => links.some(({ relays }) => relays.length <= 1),
    cause: ({ links, total }) =>
      links.slice(0, MAX_NAMED_LINKS).map(describeBrokenLink).join('; ') +
      (total > MAX_NAMED_LINKS ? `, and ${formatCount(total - MAX_NAMED_LINKS, 'more pair')}` : ''),
    impact:
      'Requests between them need a relay or fail, so the cluster tolerates fewer node failures.',
    steps: ({ links }) =>
      links
        .slice(0, MAX_NAMED_LINKS)
        .map(
          ({ addresses: [one, other] }) =>
            `Check routes and firewalls between ${one} and ${other}, for UDP and TCP in both directions`,
        ),
    runbook: {
      examples: [
        {
          links: [
            {
              between: ['n1', 'n3'],
              addresses: ['10.0.0.1:7946', '10.0.0.3:7946'],
              relays: ['n2'],
            },
          ],
          total: 1,
        },
      ],
      background:
        'Both members stay up. A third member relays their channel messages and, if it runs ' +
        'with `--kv`, their key-value requests. Messages for ring changes, locks and streaming ' +
        'are never relayed. The finding is critical if at most one member can relay. Stop a node ' +
        'only with `murmur drain --if-safe --wait 600`.',
    },
  }),

  'address.lost': defineFinding<{
    readonly address: Address
    /** The address that a restart would advertise, or null if there is no usable one. */
    readonly replacement: Address | null
  }>({
    summary: 'the address that an agent advertises does not lead to it',
    critical: true,
    cause: ({ address, replacement }) =>
      `The advertised address ${address} does not lead to this host` +
      (replacement === null ? '' : `, which now has the address ${replacement}`),
    impact: 'Other agents cannot connect to this one, so requests that need it fail.',
    steps: ({ replacement }) =>
      replacement === null
        ? [
            'Restore the network connection of the host',
            msg`If the host has a new address, correct ${setting('bind')} and ${setting('advertise')},
              and restart the agent`,
          ]
        : ['Restart the process in which the agent runs'],
    runbook: {
      examples: [
        { address: '10.0.0.3:7946', replacement: null },
        { address: '10.0.0.3:7946', replacement: '10.0.0.33:7946' },
      ],
      check: '`ip address` shows the addresses of the host.',
    },
  }),

  'address.conflict': defineFinding<{
    readonly address: Address
    readonly nodes: readonly { readonly name: string; readonly hostId: HostId }[]
  }>({
    summary: 'several running nodes advertise the same address',
    critical: false,
    cause: ({ address, nodes }) =>
      `${formatList(nodes.map(({ name }) => name))} are running, and advertise the same address ${address}`,
    impact: 'Messages reach only one of them, so the others are suspected or marked down.',
    steps: () => [
      msg`Restart each of them with ${setting('advertise', 'HOST:PORT')}, using an address of its own
        at which the other nodes can reach it`,
    ],
    runbook: {
      examples: [
        {
          address: '10.0.2.15:7946',
          nodes: [
            { name: 'n1', hostId: EXAMPLE_HOST_ID },
            { name: 'n2', hostId: '8f2a9f05-a195-4196-b01f-78964be5909b' },
          ],
        },
      ],
      background:
        'Virtual machines and containers often have the same address on their first interface. ' +
        'Another cause is a configuration file with `advertise` that several hosts share.',
      check: '`murmur status` lists the address of each node.',
    },
  }),

  'address.family': defineFinding<{
    /** The address of this agent. */
    readonly address: Address
    /** One of the members that this agent cannot reach. `others` counts the rest. */
    readonly member: { readonly name: string; readonly address: Address }
    readonly others: number
  }>({
    summary: 'an IPv4-only agent cannot reach a member that advertises an IPv6 address',
    critical: true,
    cause: ({ address, member, others }) =>
      `This agent uses only IPv4 (${address}) and cannot send to ${member.name}, which ` +
      `advertises the IPv6 address ${member.address}` +
      (others === 0 ? '' : `, or to ${others} more of the members`),
    impact: 'Requests from this agent to those members fail.',
    steps: ({ address, member }) => [
      msg`Restart ${member.name} with ${setting('advertise')} set to its IPv4 address`,
      msg`Alternatively, if this host has IPv6 connectivity, restart this agent with
        ${setting('bind', `[::]:${parsePort(address)}`)}`,
    ],
    runbook: {
      examples: [
        { address: '10.0.0.1:7946', member: { name: 'n3', address: '[fd00::3]:7946' }, others: 0 },
      ],
      check: '`murmur status` shows the advertised addresses.',
    },
  }),

  'address.shut': defineFinding<{
    readonly failures: readonly { readonly address: string; readonly error: string }[]
  }>({
    summary: 'a node has stopped listening on one of its addresses',
    critical: true,
    cause: ({ failures }) =>
      `No longer listening on ${failures.map(({ address, error }) => `${address} (${error})`).join(', ')}`,
    impact: 'The agent cannot be reached at that address.',
    steps: () => [
      'Stop the process that uses the address, or recreate the directory of the socket. The agent retries every 5 s',
      // Another agent may hold the API address, and a drain would then stop that one.
      msg`If that does not help, and ${remoteCommand('info')} on its host shows this node, run
        ${SAFE_STOP_COMMAND} on its host, and start the agent again`,
      msg`If ${remoteCommand('info')} on its host fails or shows another node, restart the agent
        directly, but only if ${remoteCommand('top')} on another host says that any one node can be
        restarted now`,
    ],
    runbook: {
      examples: [{ failures: [{ address: '10.0.0.3:7946', error: 'EADDRINUSE' }] }],
      background:
        'The listening socket was closed, or the file of a Unix socket was deleted, and the ' +
        'agent cannot open the socket again.',
      check: '`ss -lnptu` shows which process uses the address.',
    },
  }),
}
