/**
 * How far a cluster has come from plain traffic to sealed, or from one key to the next: the next step, and
 * the nodes that are not ready for it. A cluster without any keyring has no findings.
 */
import { advise, type Advice, type AdvisedStep } from '../../base/advice.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import type { RecordMember } from '../record/record.js'
import { encryptionIn, LAST_KEY_ID, type EncryptionSaid } from './encryption-fact.js'
import type { Finding } from './finding.js'

interface Node extends EncryptionSaid {
  readonly hostId: HostId
  readonly name: string
  readonly isDown: boolean
  /** It has said nothing since the asked agent started: it may have any keys, and counts as one without. */
  readonly isUnheard: boolean
}

/** The steps by which a member that runs gets other flags. */
type Restarting = (node: Pick<Node, 'hostId' | 'name'>, flags: string[]) => readonly AdvisedStep[]

/** In the order in which a cluster takes them. Nodes that are two steps apart do not hear each other. */
const MODES = ['off', 'accept', 'prefer', 'require']
/** A flag wins over the file. */
const WHERE =
  'on one node after another, in the first line of its keyring. One that has --encryption is restarted with the new mode, ' +
  'once `murmur drain --check` on its host says that it may stop; in a ring that can spare no node, requests fail until it is back'
/** What to do next, by the lowest mode that any node has, once all have a keyring. */
const NEXT: Readonly<Record<string, string>> = {
  accept: `All can decrypt: change to \`encryption prefer\`, ${WHERE}`,
  prefer: `All encrypt: change to \`encryption require\`, ${WHERE}`,
}
const SHOWN = 3

/** @param ring its members: one that has left gossip, or was not met since the start, comes back with the keys that it had */
export function encryptionFindings(
  { members }: Pick<GossipView, 'members'>,
  ring: readonly Pick<RecordMember, 'hostId' | 'name'>[] = [],
  restarting: Restarting = ({ name }, flags) => [{ do: 'restart', node: name, flags }],
): Finding[] {
  const inRing = new Set(ring.map(({ hostId }) => hostId))
  const met = new Set(members.map(({ hostId }) => hostId))
  const all = [
    ...members.filter(({ gone, hostId }) => gone === null || inRing.has(hostId)).map(nodeOf),
    ...ring
      .filter(({ hostId }) => !met.has(hostId))
      .map(({ hostId, name }) => nodeOf({ hostId, name, liveness: 'down', facts: [] })),
  ]
  const here = all.filter(({ isDown }) => !isDown)
  if (here.every(({ mode }) => mode === 'off')) return []
  return [...partly(here, all, restarting), ...rotation(here, all)]
}

function nodeOf(member: Pick<MemberView, 'hostId' | 'name' | 'liveness' | 'facts'>): Node {
  const { hostId, name, liveness, facts } = member
  const seen = { isDown: liveness === 'down', isUnheard: facts.length === 0 }
  return { hostId, name, ...seen, ...encryptionIn(facts) }
}

function partly(here: readonly Node[], all: readonly Node[], restarting: Restarting): Finding[] {
  const least = MODES.findIndex((mode) => here.some((node) => node.mode === mode))
  const rank = ({ mode }: Node): number => MODES.indexOf(mode)
  const behind = here.filter((node) => rank(node) === least)
  const [first] = behind
  if (first === undefined || first.mode === 'require') return []
  const what = `not all messages between agents are encrypted: ${names(behind)} at encryption ${MODES[least]}`
  const deaf = here.find((node) => rank(node) >= least + 2)
  if (deaf !== undefined) {
    const split = `${what}, and ${deaf.name} is at ${deaf.mode}: they do not hear each other`
    const back = `Set ${deaf.name} back to ${MODES[least + 1]} until all others are there too.`
    return [{ code: 'encryption.partial', grave: true, what: split, ...advise(back) }]
  }
  const unready = all.filter((node) => node.isDown && rank(node) < least)
  const how = NEXT[first.mode]
  const steps = how === undefined ? keying(first, here, restarting) : [how]
  const told = unready.length === 0 ? { what, ...advise(...steps) } : waitingFor(unready, what)
  return [{ code: 'encryption.partial', grave: false, ...told }]
}

/** One node at a time gets its first keyring: the finding then names the next one. */
function keying(node: Node, here: readonly Node[], restarting: Restarting): AdvisedStep[] {
  const from = here.find(({ mode }) => mode !== 'off')?.name ?? ''
  const flags = ['--keyring', 'FILE', '--encryption', 'accept']
  return [{ do: 'copy keyring', from, to: [node.name] }, ...restarting(node, flags)]
}

/** Members that are away come back with the keyring that they had: the others take no step that would shut them out. */
function waitingFor(away: readonly Node[], what: string): Pick<Finding, 'what'> & Advice {
  const change: AdvisedStep = {
    do: 'wait',
    for: `change no keyring and no --encryption before ${names(away)} back`,
  }
  const would = away.some(({ isUnheard }) => isUnheard) ? 'might' : 'would'
  return {
    what: `${what}; ${names(away)} down, and ${would} not hear the others after the next step`,
    ...advise({ do: 'start', nodes: away.map(({ name }) => name) }, change),
  }
}

function rotation(here: readonly Node[], all: readonly Node[]): Finding[] {
  const keyed = here.filter(({ keys }) => keys.length > 0)
  const [newest, ...older] = newestFirst([...new Set(keyed.flatMap(({ keys }) => keys))])
  if (newest === undefined || older.length === 0) return []
  return (
    apartIn(keyed) ?? [{ code: 'key.rotation', grave: false, ...nextOf(newest, older, keyed, all) }]
  )
}

/** Each key has a higher id than the one before, and after the last id they begin again. */
function newestFirst(keys: readonly string[]): string[] {
  const isRound = keys.some((key) => idOf(key) === LAST_KEY_ID)
  const rankOf = (id: number): number => (isRound && id < LAST_KEY_ID / 2 ? id + LAST_KEY_ID : id)
  return keys.toSorted((a, b) => rankOf(idOf(b)) - rankOf(idOf(a)))
}

/** Nodes that do not hear each other. The keyring that suits most is the one to copy; of equals the one with more keys. */
function apartIn(keyed: readonly Node[]): Finding[] | undefined {
  const deafTo = ({ keys: [seals = ''] }: Node): Node[] =>
    keyed.filter(({ keys }) => !keys.includes(seals))
  const unheard = keyed.find((node) => deafTo(node).length > 0)
  if (unheard === undefined) return undefined
  const changed = (from: Node): Node[] =>
    keyed.filter((node) => deafTo(from).includes(node) || deafTo(node).includes(from))
  const [best = unheard] = [...keyed].sort(
    (a, b) => changed(a).length - changed(b).length || b.keys.length - a.keys.length,
  )
  const what =
    `${unheard.name} encrypts with the key ${unheard.keys[0]}, and ` +
    `${names(deafTo(unheard), 'lacks', 'lack')} it`
  const copy: AdvisedStep = {
    do: 'copy keyring',
    from: best.name,
    to: changed(best).map(({ name }) => name),
  }
  return [{ code: 'key.unknown', node: unheard.name, grave: true, what, ...advise(copy) }]
}

/** Add the new key everywhere, seal with it everywhere, remove the old one everywhere. */
function nextOf(
  newest: string,
  older: readonly string[],
  keyed: readonly Node[],
  all: readonly Node[],
): Pick<Finding, 'what'> & Advice {
  const [id, old] = [idOf(newest), older.map(idOf).join(', ')]
  const without = keyed.filter(({ keys }) => !keys.includes(newest))
  const awayUnless = (isReady: (keys: readonly string[]) => boolean): Node[] =>
    all.filter(({ isDown, keys }) => isDown && !isReady(keys))
  if (without.length > 0) {
    const what = `the key ${id} is not everywhere yet: ${names(without, 'lacks', 'lack')} it`
    const add = 'Add it there as the last line of the keyring. No agent may encrypt with it before.'
    // Each host may have made a new key of its own, and a keyring with two of one id is refused.
    const from = keyed.find(({ keys }) => keys.includes(newest))?.name ?? ''
    const copy = { do: 'copy keyring', from, to: without.map(({ name }) => name) } as const
    return { what, ...advise(older.map(idOf).includes(id) ? copy : add) }
  }
  const former = keyed.filter(({ keys: [seals] }) => seals !== newest)
  if (former.length > 0) {
    const what = `all have the key ${id}, and ${names(former, 'encrypts', 'encrypt')} with an older one`
    const unready = awayUnless((keys) => keys.includes(newest))
    return unready.length > 0
      ? waitingFor(unready, what)
      : { what, ...advise(`Move the key ${id} before the other keys in the keyring there.`) }
  }
  const what = `all encrypt with the key ${id}, and the key ${old} is still accepted`
  // One that has the key and does not encrypt with it yet would not be heard once the old key is gone.
  const unready = awayUnless(([seals]) => seals === newest)
  return unready.length > 0
    ? waitingFor(unready, what)
    : { what, ...advise(`Remove the key ${old} from the keyrings.`) }
}

function idOf(key: string): number {
  return Number(key.split(':')[0])
}

/** `n1 is`, `n1, n2, n3 and 3 more are`. */
function names(nodes: readonly Node[], one = 'is', many = 'are'): string {
  const shown = nodes.slice(0, SHOWN).map(({ name }) => name)
  const more = nodes.length > shown.length ? ` and ${nodes.length - shown.length} more` : ''
  return `${shown.join(', ')}${more} ${nodes.length === 1 ? one : many}`
}
