/** Runs the planner of chapter 23.1 as an external program, which can call chapter 22's functions. */
import type { Address } from '../../../src/base/machine.ts'
import { formatMembers, parseMembers, type BalanceFile } from './adapters.ts'
import type { ChangeRequest, ChangeRequests, Ring } from './agreed.ts'
import { register, type Functions, type Recipe } from './program.ts'
import { parseInteger } from './protocol.ts'

interface PlanFile {
  readonly nextRing: (ring: Ring, requests: ChangeRequests) => Ring | undefined
}

type RequestEntry = [node: Address, request: ChangeRequest]

/** The word between two lists. */
const SEPARATOR = '|'
const RESPONSE_FORM = '`return EPOCH MEMBERS | GRANTED | OLD`, or only `return`'

/** Returns the exports of `mine/plan.ts`. */
export function planProgram(recipe: Recipe, balance: BalanceFile): PlanFile {
  const running = register(recipe)
  const functions = createBalanceFunctions(balance)
  return {
    nextRing: ({ epoch, members, granted, old }, requests) => {
      const lists = [
        formatMembers(members),
        formatRequests(Object.entries(granted)),
        formatMembers(old),
        formatRequests([...requests]),
      ]
      const words = ['plan', epoch, ...lists.flatMap((list) => [SEPARATOR, ...list]).slice(1)]
      const next = running.call(words, RESPONSE_FORM, parseNextRing, functions)
      return next === 'none' ? undefined : next
    },
  }
}

function createBalanceFunctions([tokensFor, rebalance]: BalanceFile): Functions {
  return {
    forms: '`call tokens NAME RACK TOKENS...` or `call rebalance NAME RACK TOKENS...`',
    call: ([name, ...words]) => {
      const members = parseMembers(words)
      if (members === undefined) return undefined
      if (name === 'tokens') return tokensFor(members)
      return name === 'rebalance' ? formatMembers(rebalance(members)) : undefined
    },
  }
}

export function formatRequests(requests: readonly RequestEntry[]): (string | number)[] {
  return requests.flatMap(([node, { to, number }]) => [node, to, number])
}

function parseNextRing(words: readonly string[]): Ring | 'none' | undefined {
  if (words.length === 0) return 'none'
  const first = words.indexOf(SEPARATOR)
  const last = words.lastIndexOf(SEPARATOR)
  if (first === last) return undefined
  const epoch = parseInteger(words[0] ?? '')
  const members = parseMembers(words.slice(1, first))
  const granted = parseRequests(words.slice(first + 1, last))
  const old = parseMembers(words.slice(last + 1))
  if (epoch === undefined || !members || !granted || !old) return undefined
  return { epoch, members, granted: Object.fromEntries(granted), old, stage: 'settled' }
}

export function parseRequests(words: readonly string[]): RequestEntry[] | undefined {
  const requests: RequestEntry[] = []
  for (let i = 0; i < words.length; i += 3) {
    const [node = '', to, word = ''] = words.slice(i, i + 3)
    const number = parseInteger(word)
    if (number === undefined || (to !== 'in' && to !== 'out')) return undefined
    requests.push([node, { to, number }])
  }
  return requests
}
