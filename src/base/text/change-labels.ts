/**
 * Decodes the label of a ring change, such as `leave n4`, and rewords it for people. A label is a frozen
 * format of the API and of gossip, and only this file reads it. Some kinds are not the name of their
 * command: `murmur leave` is not a decommission.
 */

interface Wording {
  readonly command: string
  readonly noun: string
}

const WORDING_BY_KIND = new Map<string, Wording>([
  ['join', { command: 'join', noun: 'join of' }],
  ['leave', { command: 'decommission', noun: 'decommission of' }],
  ['exchange', { command: 'exchange', noun: 'exchange of' }],
  ['remove', { command: 'remove', noun: 'removal of' }],
  ['replace', { command: 'replace', noun: 'replacement of' }],
  ['rebalance', { command: 'rebalance', noun: 'rebalance' }],
  ['reweight', { command: 'reweight', noun: 'weight change of' }],
  ['cancel', { command: 'cancel', noun: 'cancellation of' }],
  ['create', { command: 'keyspace create', noun: 'creation of keyspace' }],
  ['alter', { command: 'keyspace alter', noun: 'replication change of keyspace' }],
  ['drop', { command: 'keyspace drop', noun: 'deletion of keyspace' }],
  ['configure', { command: 'config set', noun: 'change of the setting' }],
  ['upgrade', { command: 'config upgrade', noun: 'upgrade of the feature level' }],
  ['understand', { command: 'report feature level', noun: 'report of a feature level' }],
  ['replaceVoters', { command: 'replace ring voters', noun: 'replacement of ring voters' }],
  ['raiseFloor', { command: 'raise fencing floor', noun: 'rise of the fencing floor' }],
  ['endHolds', { command: 'release all locks', noun: 'release of all locks' }],
])

/** For tables and progress lines: `decommission n4`. */
export function toCommandLabel(label: string): string {
  return reword(label, 'command')
}

/** For sentences, without an article: `decommission of n4`. */
export function toNounPhrase(label: string): string {
  return reword(label, 'noun')
}

interface ChangeLabel {
  /** The code of the change, such as `leave`. */
  readonly kind: string
  /** What the change is about: `n4`, or `n4 to n5`. */
  readonly subject: string
  /** The standby agent that takes the place of a node that leaves. */
  readonly successor: string | undefined
}

export function decodeChangeLabel(label: string): ChangeLabel {
  const [kind = '', ...words] = label.split(' ')
  const subject = words.join(' ')
  return { kind, subject, successor: kind === 'leave' ? / to (.+)/.exec(subject)?.[1] : undefined }
}

function reword(label: string, form: keyof Wording): string {
  const { kind } = decodeChangeLabel(label)
  return (WORDING_BY_KIND.get(kind)?.[form] ?? kind) + label.slice(kind.length)
}

/** What the status awaits at an agent that needs a ring. */
export const BOOTSTRAP_LABEL = "the ring's bootstrap"
