/** Runs the module of chapter 24 as an external program, which can call the planner and Paxos. */
import { createRingFunctions } from './adapters.ts'
import { announcersOf, wordOf, type ChangeRequests, type Proposer, type Ring } from './agreed.ts'
import type { NodeEvent, Part, Start } from './node.ts'
import { formatRequests, parseRequests } from './plan-adapter.ts'
import { ExternalModule, register, type Functions, type Recipe } from './program.ts'
import { parseRing } from './protocol.ts'

type Planner = (ring: Ring, requests: ChangeRequests) => Ring | undefined

interface JoiningFile {
  readonly Joining: new (start: Start, proposer: Proposer) => Part
}

/** Returns the exports of `mine/joining.ts`. */
export function joiningProgram(recipe: Recipe, nextRing: Planner): JoiningFile {
  const running = register(recipe)
  class Joining extends ExternalModule {
    constructor(start: Start, proposer: Proposer) {
      super(running, start, { functions: createFunctions(start, proposer, nextRing) })
    }

    override noticed(event: NodeEvent): void {
      if (event.kind === 'up' || event.kind === 'down') this.reportEvent([event.kind, event.peer])
      if (event.kind === 'fact') this.reportEvent(['fact', event.of, event.key, event.value])
      if (event.kind === 'ring') this.reportEvent(['ring', event.members])
    }
  }
  return { Joining }
}

function createFunctions(start: Start, proposer: Proposer, nextRing: Planner): Functions {
  const ofRings = createRingFunctions(start)
  return {
    forms: `\`call stable-rounds\`, \`call granted RING\`, \`call announcers RING\`, \`call plan RING REQUESTS\`, \`call propose RING NOW\`, ${ofRings.forms}`,
    call: (words) => {
      const [name, word = '', ...rest] = words
      if (name === 'stable-rounds') return [start.stableRounds ?? 1]
      const ring = parseRing(word)
      if (ring === undefined) return ofRings.call(words)
      if (name === 'granted') return formatRequests(Object.entries(ring.granted))
      if (name === 'announcers') return [...announcersOf(ring)]
      if (name === 'plan') {
        const requests = parseRequests(rest)
        if (requests === undefined) return undefined
        const next = nextRing(ring, new Map(requests))
        return next === undefined ? [] : [wordOf(next)]
      }
      if (name !== 'propose') return ofRings.call(words)
      const now = Number(rest[0])
      if (!Number.isFinite(now)) return undefined
      proposer.propose(ring, now)
      return []
    },
  }
}
