/**
 * Stops runaway code. A page can terminate its worker, but a worker that runs out of memory crashes the
 * page too. So this limits what fills memory within seconds: loop iterations and queued events.
 */
import { EventHeap } from '../../../simulations/engine/heap.ts'

/** The limit on loop iterations without progress of virtual time, and on queued events. */
const LIMIT = 1_000_000

const ENDLESS =
  'A loop of yours has turned a million times in all, so the run was stopped. What would make it end? If it does end, the command above runs it in a terminal.'
const FLOOD =
  'A million messages and timers are waiting, so the run was stopped. Does each message cause more than one?'

let turns = 0
let report: (why: string) => void

/** Reports before it throws, because the checks of a chapter catch errors and continue. */
function abort(why: string): never {
  report(why)
  throw new Error(why)
}

/** Starts to monitor the simulator's event queue. */
export function bound(stop: (why: string) => void): void {
  report = stop
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its heap
  const { pop } = EventHeap.prototype
  EventHeap.prototype.pop = function () {
    turns = 0
    if (this.size > LIMIT) abort(FLOOD)
    return pop.call(this) as unknown
  }
}

export function turn(): void {
  if (++turns > LIMIT) abort(ENDLESS)
}

/** Inserts a call of `$turn` into each loop. */
export function counted(lines: string): string {
  const words =
    lines.match(/\/\/.*|\/\*[^]*?\*\/|(['"`])(?:\\.|(?!\1).)*\1|\.?[\w$]+|\s+|[^]/g) ?? []
  /** The word before each bracket that is open. */
  const open: string[] = []
  let last = ''
  let text = ''
  for (const word of words) {
    text += word
    if (word === '(') open.push(last)
    if (word === '(' && last === 'while') text += '$turn(), '
    // Whatever the body is, a block or one statement, it may follow an `else`.
    if (word === ')' && open.pop() === 'for') text += ' if ($turn()); else '
    if (word.trim() !== '') last = word
  }
  return text
}
