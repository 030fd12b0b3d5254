/** Findings about encryption, certificates and access to the API. */
import { formatList } from '../../base/text/format-list.ts'
import type { Address } from '../../base/machine.ts'
import { msg, remoteCommand, setting, command } from '../../base/text/message.ts'
import { shellQuote } from '../../base/text/shell-quote.ts'
import { defineFinding, withoutFullStop, withVerb, type NodeEvidence } from './definition.ts'
import { CHECK_FOR_LONE_RING, COMPARE_KEYRINGS } from './network-findings.ts'

/** A new key would cut the agent off from all others. */
const COPY_KEYRING_ADVICE = 'Copy the keyring file from another host. Do not generate a new key.'

/** Members that are down and would be cut off if the others took the next step now. */
export interface AwaitedNodes {
  readonly down?: readonly string[]
  /**
   * Whether the keys of some of these members are unknown, because they have not gossiped since
   * this agent started.
   */
  readonly isUncertain?: boolean
}

function describeAwaited({ down = [], isUncertain }: AwaitedNodes): string {
  if (down.length === 0) return ''
  return `; ${withVerb(down)} down and ${isUncertain ? 'might' : 'would'} be cut off by the next step`
}

/** The stage of a key rotation, with the nodes that have not completed it. */
export type RotationStage = { readonly keyId: number } & (
  | { readonly stage: 'distribute' | 'activate'; readonly pending: readonly string[] }
  | { readonly stage: 'retire'; readonly oldKeyIds: readonly number[] }
)

function describeRotation(evidence: RotationStage): string {
  const key = `key ${evidence.keyId}`
  if (evidence.stage === 'retire')
    return `All nodes encrypt with ${key}, but still accept key ${evidence.oldKeyIds.join(', ')}`
  return evidence.stage === 'distribute'
    ? `The new ${key} is missing on ${formatList(evidence.pending)}`
    : `All nodes have ${key}, but ${withVerb(evidence.pending, 'encrypts', 'encrypt')} with an older one`
}

/** A peer whose traffic shows that its keys differ from this agent's. */
export interface KeyMismatch {
  readonly address: Address
  /** Whose address it is, if the agent knows. `member` includes seeds and agents outside the ring. */
  readonly sender?: 'member' | 'application-host' | 'unknown' | undefined
  /** 'unspecified' if the agent that reported it sent only text. */
  readonly problem:
    | 'unknown-key'
    | 'different-key'
    | 'lacks-key'
    | 'unencrypted'
    | 'only-encrypted'
    | 'unspecified'
  readonly keyId?: number
}

function describeMismatch({ address, sender, problem, keyId }: KeyMismatch): string {
  const key = keyId === undefined ? 'key' : `key ${keyId}`
  const predicates = {
    'unknown-key': `encrypts with ${key}, which this node does not have`,
    'different-key': `has a different ${key} than this node`,
    'lacks-key': `does not have this node's ${key}`,
    unencrypted: 'sends unencrypted messages',
    'only-encrypted': 'has a keyring, but this node has none',
    unspecified: 'uses different keys than this node',
  }
  return `${sender === 'application-host' ? 'the application host at ' : ''}${address} ${predicates[problem]}`
}

type KeyConflict =
  /** Reported by the agent that rejects the traffic. */
  | {
      readonly peers: readonly KeyMismatch[]
      readonly soleFounder?: string
      /** Set on an application host that reaches no member: the setting that gave it its key. */
      readonly outdated?: 'join' | 'keyring'
    }
  /** Derived from the key labels in gossip. */
  | (NodeEvidence & { readonly key: string; readonly missingOn: readonly string[] })

function concernsOnlyHosts(evidence: KeyConflict): boolean {
  return 'peers' in evidence && evidence.peers.every(({ sender }) => sender === 'application-host')
}

const RENEW_KEY = {
  join: msg`Restart this application host with a new join token (${setting('join')}), from
    ${remoteCommand('cluster join-token')} on a member`,
  keyring: msg`Copy the keyring file (${setting('keyring')}) from a member to this application host`,
}

function adviseOnKeyConflict(evidence: KeyConflict) {
  if ('peers' in evidence) {
    if (evidence.outdated !== undefined) return [RENEW_KEY[evidence.outdated]]
    if (evidence.peers.some(({ problem }) => problem === 'only-encrypted')) return COMPARE_KEYRINGS
  }
  if (concernsOnlyHosts(evidence))
    return [
      msg`Restart that application host with a new join token, from
        ${command('cluster join-token')}, or give it the keyring file (${setting('keyring')})`,
    ]
  return [
    msg`Run ${remoteCommand('status')} on both hosts to see which one is isolated`,
    CHECK_FOR_LONE_RING,
    msg`Copy the keyring file (${setting('keyring')}) from a connected host to the isolated one`,
    msg`If the files are already the same, restart the isolated agent with the
      ${setting('cluster')} of the others and an empty ${setting('dataDir')}`,
    msg`If it was started with a join token, give it a new one instead, from
      ${remoteCommand('cluster join-token')} on another host`,
  ]
}

export const SECURITY_FINDINGS = {
  'encryption.partial': defineFinding<
    AwaitedNodes & {
      /** The lowest encryption mode of any running node, and the nodes that have it. */
      readonly mode: string
      readonly nodes: readonly string[]
      /** A node that is two modes ahead, and so cannot communicate with `nodes`. */
      readonly tooFar?: { readonly name: string; readonly mode: string }
    }
  >({
    summary: 'some agents still send or accept unencrypted messages',
    critical: ({ tooFar }) => tooFar !== undefined,
    cause: (evidence) => {
      const { mode, nodes, tooFar } = evidence
      const conflict = tooFar && `, but ${tooFar.name} is in mode ${tooFar.mode}`
      return `Encryption is not enforced: ${withVerb(nodes)} in mode ${mode}${conflict ?? describeAwaited(evidence)}`
    },
    impact: ({ tooFar }) =>
      tooFar === undefined
        ? 'The keyring does not protect the cluster until all agents are in mode require.'
        : 'Nodes that are two modes apart cannot communicate.',
    runbook: {
      examples: [{ mode: 'accept', nodes: ['n3'] }],
      check: "`murmur key status` shows each agent's mode.",
      fix: [
        'Start members that are down, and then take [the next ' +
          'step](security.md#turn-on-encryption-in-a-running-cluster) through the modes ' +
          '`accept`, `prefer` and `require`',
        'If the finding is critical, some agents are two modes ahead of others, and cannot ' +
          'communicate with them. Move the agents that are furthest ahead back by one mode',
      ],
    },
  }),

  'key.rotation': defineFinding<RotationStage & AwaitedNodes>({
    summary: 'a key rotation is not finished',
    critical: false,
    cause: (evidence) => describeRotation(evidence) + describeAwaited(evidence),
    impact: 'The old key is still accepted.',
    runbook: {
      examples: [{ keyId: 2, stage: 'distribute', pending: ['n3'] }],
      check: "`murmur key status` shows each agent's keys.",
      fix: [
        'Start the members that are down',
        'If the keyrings are in the data directories, where `--new` and `--join` put them by ' +
          'default, wait: the agents finish the rotation by themselves',
        'If you manage the keyring files yourself, take [the next ' +
          'step](security.md#rotate-the-encryption-key)',
      ],
    },
  }),

  'key.unknown': defineFinding<KeyConflict>({
    summary: 'two nodes cannot communicate because their keyrings differ',
    critical: (evidence) => !concernsOnlyHosts(evidence),
    cause: (evidence) => {
      if ('node' in evidence)
        return `${evidence.node} encrypts with key ${evidence.key}, which is missing on ${formatList(evidence.missingOn)}`
      const { peers, soleFounder } = evidence
      const alone = soleFounder && `${soleFounder} bootstrapped a ring alone, and `
      return `${alone ?? ''}${peers.map(describeMismatch).join(', ')}`
    },
    impact: 'The nodes cannot communicate and may report each other as down, although both run.',
    steps: adviseOnKeyConflict,
    runbook: {
      examples: [
        { peers: [{ address: '10.0.0.3:7946', problem: 'unknown-key', keyId: 2 }] },
        {
          peers: [
            {
              address: '10.0.1.8:7946',
              sender: 'application-host',
              problem: 'unknown-key',
              keyId: 1,
            },
          ],
        },
      ],
      background:
        'Fix the keys before you replace or recover anything. Agents reload the keyring file ' +
        'within seconds. If the isolated node has bootstrapped a ring of its own, see ' +
        '[ring.foreign](#ringforeign). If it is the first with a keyring, see ' +
        '[Turn on encryption in a running cluster](security.md#turn-on-encryption-in-a-running-cluster).',
      check:
        'Run `murmur key status` on both. Compare the fingerprints too, because two different ' +
        'keys can have the same ID.',
    },
  }),

  'join.open': defineFinding<{ readonly file: string }>({
    summary: "all users of a node's host can read its join token",
    critical: false,
    cause: ({ file }) => `All users of the host can read the join token in ${file}`,
    impact: "The token holds the cluster's key, with which they can read and write all rows.",
    steps: ({ file }) => [
      `Let the agent's user own the file, and run \`chmod 600 ${shellQuote(file)}\``,
      msg`Rotate the key with ${remoteCommand('cluster join-token', '--exchange')}`,
    ],
    runbook: {
      examples: [{ file: '/etc/murmur/join' }],
      background:
        'The finding ends once the file is private, but the [old token](security.md#the-join-token) ' +
        'stays valid until the rotation.',
      check: '`ls -lL FILE` on its host shows the mode.',
    },
  }),

  'keyring.refused': defineFinding<{ readonly error: string }>({
    summary: 'a node cannot use its keyring file and keeps its previous keys',
    critical: true,
    cause: ({ error }) => `${withoutFullStop(error)}; the previous keys remain in use`,
    impact: 'The agent works now, but could not rejoin after a restart.',
    steps: () => [COPY_KEYRING_ADVICE],
    runbook: {
      examples: [{ error: '/etc/murmur/keyring contains no key that the other nodes have' }],
      check: 'Run `murmur key check FILE` on its host.',
      fix: ["Make the file readable only by the agent's user"],
    },
  }),

  'certificate.ends': defineFinding<{
    readonly file: string
    /** YYYY-MM-DD */
    readonly expiresOn: string
    /** Negative once the certificate has expired. */
    readonly daysLeft: number
  }>({
    summary: 'the API certificate of a node expires soon or has expired',
    critical: ({ daysLeft }) => daysLeft < 0,
    cause: ({ file, expiresOn, daysLeft }) =>
      `The API certificate ${file} ` +
      (daysLeft < 0 ? `expired on ${expiresOn}` : `expires in ${daysLeft} days, on ${expiresOn}`),
    impact: 'Clients reject an expired certificate. Traffic between agents is not affected.',
    steps: () => ['Renew the certificate. The agent reloads its files when they change'],
    runbook: {
      examples: [{ file: '/etc/murmur/api.pem', expiresOn: '2026-03-11', daysLeft: 10 }],
      background:
        'The warning starts 14 days before expiry. For a short-lived certificate it starts ' +
        "later, when a quarter of the certificate's lifetime remains. The finding is critical " +
        'once the certificate has expired.',
      check:
        'Run `openssl x509 -enddate -noout -in FILE`, and find out why automatic renewal failed.',
    },
  }),

  'certificate.refused': defineFinding<{
    readonly error: string
    /** Whether the API still has a usable certificate from before. */
    readonly hasPrevious: boolean
  }>({
    summary: 'a node cannot load its new API certificate',
    critical: true,
    cause: ({ error, hasPrevious }) =>
      `${withoutFullStop(error)}; the API ${hasPrevious ? 'keeps its previous certificate' : 'cannot accept connections'}`,
    impact: 'With these files the API would not work after a restart.',
    runbook: {
      check: 'The finding says whether a file is unreadable or the key does not match.',
      fix: ["Install both files as PEM, readable by the agent's user"],
    },
  }),

  'tokens.refused': defineFinding<{ readonly file: string; readonly error: string }>({
    summary: 'a node cannot read its tokens file, or a line of it',
    critical: false,
    cause: ({ file, error }) => `Tokens file ${file}: ${withoutFullStop(error)}`,
    impact: 'API tokens that cannot be read are not accepted.',
    steps: ({ file }) => [
      {
        do: 'run',
        argv: ['murmur', 'access', 'list', file],
        why: 'to see the error on the host of that node',
      },
    ],
    runbook: {
      examples: [{ file: '/etc/murmur/tokens', error: 'permission denied' }],
      background:
        'If the whole [tokens file](security.md#turn-on-authentication) is unreadable, the ' +
        'tokens that the node loaded earlier stay valid. If one line is invalid, the token on ' +
        'that line grants no access.',
      fix: ['Correct the file, or copy it from another host'],
    },
  }),
}
