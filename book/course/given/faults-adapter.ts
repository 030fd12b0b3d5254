/** Runs the scenario, the property and the shrinker of chapter 35 as an external program. */
import type * as solution from '../solution/faults.ts'
import { register, type Functions, type Recipe } from './program.ts'
import { FAULT_KINDS, type History, type Step } from './scenario.ts'

const STEPS_FORM = `\`return STEP...\`, where a STEP is \`AT write NODE KEY\`, \`AT read NODE KEY\`, \`AT leave NODE\`, \`AT join NODE\` or \`AT FAULT NODES SPAN\`, and a FAULT is one of ${FAULT_KINDS.join(', ')}`
const VIOLATION_FORM = '`return TEXT`, or only `return`'
const INDICES_FORM = '`return INDEX...`, with numbers below COUNT'

/** Returns the exports of `mine/faults.ts`, in the order in which its stub names them. */
export function faultsProgram(
  recipe: Recipe,
): readonly [typeof solution.drawScenario, typeof solution.findViolation, typeof solution.shrink] {
  const running = register(recipe)
  // The shrinker waits for runs that need the property, so it has a process of its own.
  const shrinking = register(recipe)
  return [
    (names, random) => running.call(['scenario', random.bits(), ...names], STEPS_FORM, parseSteps),
    (history) => {
      const call = ['violation', history.end]
      const words = running.call(call, VIOLATION_FORM, (text) => text, offerHistory(history))
      return words.length === 0 ? undefined : words.join(' ')
    },
    (steps, fails) => {
      const select = (words: readonly string[]) => {
        const selected = words.flatMap((word) => (/^\d+$/.test(word) ? (steps[+word] ?? []) : []))
        return selected.length === words.length ? selected : undefined
      }
      return shrinking.call(['shrink', steps.length], INDICES_FORM, select, {
        forms: '`call fails INDEX...`, with numbers below COUNT',
        call: ([name, ...words]) => {
          const selected = name === 'fails' ? select(words) : undefined
          return selected && [fails(selected) ? 'yes' : 'no']
        },
      })
    },
  ]
}

/** The program asks for the lists, because an error message quotes the whole line of a call. */
function offerHistory({ operations, verdicts }: History): Functions {
  return {
    forms: '`call operations` or `call verdicts`',
    call: ([name]) => {
      if (name === 'verdicts')
        return verdicts.flatMap(({ at, by, peer, isDown }) => [
          at,
          by,
          peer,
          isDown ? 'down' : 'up',
        ])
      if (name !== 'operations') return undefined
      return operations.flatMap(({ kind, node, key, value, start, end, isOk }) => {
        return [kind, node, key, value, start, end, isOk ? 'ok' : 'failed']
      })
    },
  }
}

/** Returns undefined if a kind is unknown or a word is missing. The run validates the rest. */
function parseSteps(words: readonly string[]): Step[] | undefined {
  const steps: Step[] = []
  for (let i = 0; i < words.length;) {
    const [time = '', kind, node, last] = words.slice(i, i + 4)
    const at = parseTime(time)
    const fault = FAULT_KINDS.find((each) => each === kind)
    if (node === undefined) return undefined
    const isChange = kind === 'leave' || kind === 'join'
    if (isChange) steps.push({ at, kind, node })
    else if (last === undefined) return undefined
    else if (kind === 'write' || kind === 'read') steps.push({ at, kind, node, key: last })
    else if (fault === undefined) return undefined
    else steps.push({ at, kind: fault, nodes: node.split(','), span: parseTime(last) })
    i += isChange ? 3 : 4
  }
  return steps
}

function parseTime(word: string): number {
  return word === '' ? NaN : Number(word)
}
