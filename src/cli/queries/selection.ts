/** `status --tag role=db --state down`: which nodes are shown. */
import { InvalidArgumentError, Option } from 'commander'
import type { NodeStatus } from '../../cluster/reports/status.js'
import { CommandFailure } from '../failure.js'

export interface Selection {
  /** Each is KEY=VALUE, or KEY for any value; all of them must hold. */
  readonly tag?: readonly string[]
  /** States and livenesses: a node must be in one of the states, and have one of the livenesses. */
  readonly state?: readonly string[]
}

const LIVENESS = ['up', 'suspect', 'down']
const STATES = ['normal', 'joining', 'leaving', 'moving', 'left']

export function tagOption(): Option {
  return new Option(
    '--tag <KEY=VALUE>',
    'show only nodes with this tag; KEY alone matches any value',
  ).argParser(appended)
}

export function stateOption(): Option {
  const known = [...LIVENESS, ...STATES]
  return new Option('--state <STATE>', 'show only nodes in this state')
    .choices(known)
    .argParser((given: string, before: readonly string[] | undefined) => {
      if (known.includes(given)) return appended(given, before)
      throw new InvalidArgumentError(`Allowed choices are ${known.join(', ')}.`)
    })
}

/** The values of an option that may be repeated. */
function appended(given: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), given]
}

/** Whether a node is shown; undefined where all are. */
export function chosenBy({
  tag = [],
  state = [],
}: Selection): ((node: NodeStatus) => boolean) | undefined {
  if (tag.length === 0 && state.length === 0) return undefined
  const liveness = state.filter((each) => LIVENESS.includes(each))
  const states = state.filter((each) => STATES.includes(each))
  return (node) =>
    (liveness.length === 0 || liveness.includes(node.liveness)) &&
    (states.length === 0 ? node.state !== 'left' : states.includes(node.state)) &&
    tag.every((each) => hasTag(node, each))
}

function hasTag({ tags }: NodeStatus, asked: string): boolean {
  if (tags === undefined)
    throw new CommandFailure(
      'This agent is too old to support tags. Query another one with --api HOST:PORT.',
    )
  const [key = ''] = asked.split('=')
  const value = Object.hasOwn(tags, key) ? tags[key] : undefined
  return asked.includes('=') ? value === asked.slice(key.length + 1) : value !== undefined
}
