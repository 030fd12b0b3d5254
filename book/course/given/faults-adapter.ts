/** Runs the fault and the property of chapter 35 as an external program. */
import type { Disturbance } from '../../../simulations/engine/disturbance.js'
import type * as solution from '../solution/faults.js'
import { register, type Recipe } from './program.js'

const FAULTS_FORM =
  '`return FAULT...`, where a FAULT is `cut NODES SPAN FROM`, `lag NODES SPAN FROM BY`, `stall NODES SPAN STOP RUN`, `drift NODES SPAN RATE` or `duplicate NODES SPAN SHARE LATE`, with names of this cluster and positive numbers'
const VIOLATION_FORM = '`return TEXT`, or only `return`'

/** Returns the exports of `mine/faults.ts`, in the order in which its stub names them. */
export function faultsProgram(
  recipe: Recipe,
): readonly [typeof solution.injectFault, typeof solution.findViolation] {
  const running = register(recipe)
  return [
    ({ names, fault }, random) => {
      const parse = (words: readonly string[]) => parseFaults(words, names)
      running.call(['inject', random.bits(), ...names], FAULTS_FORM, parse).forEach(fault)
    },
    ({ told, names, addressOf, now }) => {
      const nameOf = new Map(names.map((name) => [addressOf(name), name]))
      const events = told.flatMap(({ at, by, event }) =>
        'peer' in event ? [at, by, event.kind, nameOf.get(event.peer) ?? event.peer] : [],
      )
      const words = running.call(['violation', now, ...events], VIOLATION_FORM, (text) => text)
      return words.length === 0 ? undefined : words.join(' ')
    },
  ]
}

/** Returns undefined if a kind, a name or a number is invalid or missing. */
function parseFaults(
  words: readonly string[],
  names: readonly string[],
): Disturbance[] | undefined {
  const rest = [...words]
  const invalid: string[] = []
  const readNames = (): string[] => {
    const list = (rest.shift() ?? '').split(',')
    invalid.push(...list.filter((name) => !names.includes(name)))
    return list
  }
  const readNumber = (): number => {
    const word = rest.shift() ?? ''
    const value = Number(word)
    if (!(value > 0 && value < Infinity)) invalid.push(word)
    return value
  }
  const faults: Disturbance[] = []
  for (let kind = rest.shift(); kind !== undefined; kind = rest.shift()) {
    const nodes = readNames()
    const span = readNumber()
    if (kind === 'cut') faults.push({ kind, to: nodes, span, from: readNames() })
    else if (kind === 'lag')
      faults.push({ kind, to: nodes, span, from: readNames(), by: readNumber() })
    else if (kind === 'stall')
      faults.push({
        kind: 'intermittent stall',
        nodes,
        span,
        stop: readNumber(),
        run: readNumber(),
      })
    else if (kind === 'drift') faults.push({ kind, nodes, span, rate: readNumber() })
    else if (kind === 'duplicate')
      faults.push({ kind, nodes, span, share: readNumber(), late: readNumber() })
    else return undefined
  }
  return invalid.length === 0 ? faults : undefined
}
