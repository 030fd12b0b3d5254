/**
 * Runs the files of chapters 21, 22, 23 and 29 as external programs. Other files and the checks call
 * their functions directly, so these adapters translate such calls to and from the line protocol.
 */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import type { Member, RingEntry, Token } from '../solution/ring.ts'
import { listed, namesOf, ringAt, wordOf, type Proposer, type Ring } from './agreed.ts'
import type { Part, Start } from './node.ts'
import { ExternalModule, register, type Functions, type Recipe } from './program.ts'
import { parseInteger, parseRing, parseSingleInteger } from './protocol.ts'

export interface RingFile {
  readonly tokenOf: (key: string) => Token
  readonly ringOf: (members: readonly Member[]) => RingEntry[]
  readonly replicasOf: (
    ring: readonly RingEntry[],
    position: Token,
    replicationFactor: number,
  ) => string[]
}

/** Returns the exports of `mine/ring.ts`. */
export function ringProgram(recipe: Recipe): RingFile {
  const running = register(recipe)
  return {
    tokenOf: (key) => running.call(['token', key], '`return TOKEN`', parseSingleInteger),
    ringOf: (members) =>
      running.call(
        ['ring', ...formatMembers(members)],
        '`return TOKEN NAME RACK...`',
        parseEntries,
      ),
    replicasOf: (ring, position, replicationFactor) => {
      const words = ['replicas', position, replicationFactor]
      for (const { token, name, rack } of ring) words.push(token, name, rack)
      return running.call(words, '`return NAME...`', (names) => [...names])
    },
  }
}

function parseEntries(words: readonly string[]): RingEntry[] | undefined {
  const entries: RingEntry[] = []
  for (let i = 0; i < words.length; i += 3) {
    const token = parseInteger(words[i] ?? '')
    const name = words[i + 1]
    const rack = words[i + 2]
    if (token === undefined || name === undefined || rack === undefined) return undefined
    entries.push({ token, name, rack })
  }
  return entries
}

/** The exports of `mine/balance.ts`, in the order in which its stub names them. */
export type BalanceFile = readonly [
  tokensFor: (members: readonly Member[]) => Token[],
  rebalance: (members: readonly Member[]) => readonly Member[],
]

/** Returns the exports of `mine/balance.ts`. */
export function balanceProgram(recipe: Recipe): BalanceFile {
  const running = register(recipe)
  const tokensForm = '`return TOKEN...`, each an integer'
  const membersForm = '`return NAME RACK TOKENS...`, with commas between the integers of TOKENS'
  return [
    (members) => running.call(['tokens', ...formatMembers(members)], tokensForm, parseTokens),
    (members) => running.call(['rebalance', ...formatMembers(members)], membersForm, parseMembers),
  ]
}

export function formatMembers(members: readonly Member[]): string[] {
  return members.flatMap(({ name, rack, tokens }) => [name, rack, tokens.join(',')])
}

export function parseMembers(words: readonly string[]): Member[] | undefined {
  const members: Member[] = []
  for (let i = 0; i < words.length; i += 3) {
    const [name = '', rack = '', list] = words.slice(i, i + 3)
    const tokens = list === undefined ? undefined : parseTokens(list === '' ? [] : list.split(','))
    if (tokens === undefined) return undefined
    members.push({ name, rack, tokens })
  }
  return members
}

function parseTokens(words: readonly string[]): Token[] | undefined {
  const tokens = words.map(parseInteger)
  return tokens.every((token) => token !== undefined) ? tokens : undefined
}

/** Returns the exports of `mine/ballot.ts`. */
export function ballotProgram(recipe: Recipe): { Ballot: new (start: Start) => Part & Proposer } {
  const running = register(recipe)
  class Ballot extends ExternalModule implements Proposer {
    constructor(start: Start) {
      super(running, start, { functions: createRingFunctions(start) })
    }

    propose(next: Ring, now: Millis): void {
      this.command(['propose', wordOf(next)], now)
    }
  }
  return { Ballot }
}

/** The functions of `agreed.ts`, so that a program can treat a ring as one opaque word. */
export function createRingFunctions(start: Start): Functions {
  return {
    forms: '`call start-ring`, `call describe RING` or `call listed RING A,B,C`, with a whole RING',
    call: ([name, ...words]) => {
      if (name === 'start-ring' && words.length === 0) return [wordOf(ringAt(start))]
      const [word = '', list = ''] = words
      const ring = parseRing(word)
      if (ring === undefined) return undefined
      if (name === 'describe' && words.length === 1)
        return [ring.epoch, namesOf(ring.members).join(',')]
      return name === 'listed' && words.length === 2 ? [wordOf(listed(ring, list))] : undefined
    },
  }
}

/** What an election needs from the `Rows` of chapter 25. */
interface ShardReplicas {
  readonly ring: { readonly epoch: number }
  copiesFor(operation: string, key: string): ReadonlySet<Address>
  isEnough(operation: string, key: string, responded: ReadonlySet<Address>): boolean
}

type VoterRequest = (from: Address, token: number, now: Millis) => boolean

interface LeaseFile {
  readonly Lease: new (start: Start, rows: ShardReplicas) => Part
  readonly Voter: new (saved: undefined, now: Millis) => Record<'vote' | 'renew', VoterRequest>
}

/** Returns the exports of `mine/lease.ts`. */
export function leaseProgram(recipe: Recipe): LeaseFile {
  const running = register(recipe)
  class Lease extends ExternalModule {
    constructor(start: Start, rows: ShardReplicas) {
      super(running, start, { functions: createShardFunctions(rows) })
    }
  }
  /** A program's voter cannot be called, so this sends requests to a module and looks for `yes`. */
  class Voter {
    private readonly lease: Lease

    constructor(_saved: undefined, now: Millis) {
      const self = 'n0'
      const peers = ['n1', 'n2', 'n3']
      const founders = [self, ...peers]
      const random = Random.from(0)
      this.lease = new Lease(
        { self, peers, founders, random, now, program: 1, disk: new Map() },
        {
          ring: { epoch: 0 },
          copiesFor: () => new Set(founders),
          isEnough: (_operation, _key, { size }) => size > founders.length / 2,
        },
      )
      this.lease.save = (_key, _text, then) => then?.()
    }

    readonly vote: VoterRequest = (...request) => this.isGranted('vote?', ...request)
    readonly renew: VoterRequest = (...request) => this.isGranted('renew?', ...request)

    private isGranted(kind: string, from: Address, token: number, now: Millis): boolean {
      let isGranted = false
      this.lease.send = (to, response) => (isGranted ||= to === from && response === 'yes')
      this.lease.receive(from, [kind, 0, token, now].map(String), now)
      return isGranted
    }
  }
  return { Lease, Voter }
}

function createShardFunctions(rows: ShardReplicas): Functions {
  return {
    forms: '`call epoch`, `call voters` or `call quorum NODE...`',
    call: ([name, ...nodes]) => {
      if (name === 'quorum') return [rows.isEnough('write', 'shard', new Set(nodes)) ? 'yes' : 'no']
      if (nodes.length > 0) return undefined
      if (name === 'epoch') return [rows.ring.epoch]
      return name === 'voters' ? [...rows.copiesFor('write', 'shard')] : undefined
    },
  }
}
