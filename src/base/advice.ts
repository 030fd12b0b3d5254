/**
 * Advice to an operator as values: tests carry the steps out, the dashboard makes buttons of them, and their
 * sentences follow from them here, so that a command reads the same wherever it is advised. The first step costs
 * nothing; one that gives something up comes after it, with the case in which it is due.
 */
import { listed } from './listed.js'
import {
  command,
  joinMessages,
  Message,
  msg,
  remoteCommand,
  setting,
  toMessage,
  type MessagePart,
  type MessageText,
} from './message.js'
import { sentence } from './sentence.js'
import { shellWord } from './shell-word.js'

/** What is done. A node is named as commands name it: by its name, or by its host id where names are shared. */
export type AdvisedAction =
  /** Starts agents that are down, each with its own data directory. `at` is where one runs without it. */
  | { readonly do: 'start'; readonly nodes: readonly string[]; readonly at?: string }
  | { readonly do: 'stop'; readonly node: string }
  /** Starts a new agent, with an empty data directory, that takes the place of a member. */
  | ({ readonly do: 'replace'; readonly node: string } & StartFlags)
  /** Starts a new agent, with an empty data directory, that joins as a further node. */
  | ({ readonly do: 'join'; readonly dataDir?: string } & StartFlags)
  /** Types a command. `on` is the node at whose host; absent: wherever the API of an agent is reached. */
  | { readonly do: 'run'; readonly argv: readonly string[]; readonly on?: string }
  /** Does nothing, for what follows happens by itself. */
  | { readonly do: 'wait'; readonly for: string }
  /** Changes nothing at a node whose disk or vote the others cannot do without now. */
  | { readonly do: 'keep'; readonly nodes: readonly string[] }
  /** Copies the keyring file from one host to others. `isFirst`: those were started without one. */
  | {
      readonly do: 'copy keyring'
      readonly from: string
      readonly to: readonly string[]
      readonly isFirst?: true
    }
  /** Lets agents hear each other again: one that seems down may run or hang, and the asked one may itself be cut off. */
  | { readonly do: 'reconnect'; readonly nodes: readonly string[] }
  /** Follows a section of the runbook, for what a sentence is too short. */
  | { readonly do: 'read'; readonly section: string }
  /** Restarts an agent that runs, with other flags where some are given, as soon as the others can do without it. */
  | {
      readonly do: 'restart'
      readonly node: string
      readonly flags?: readonly string[]
      /** Whether there are too few others, who never have a majority without it. */
      readonly halts?: true
    }
  /** Does something by hand that no command of murmur does, in the words of whoever knows it. */
  | {
      readonly do: 'mend'
      readonly how: string
      /** `how` with its commands and settings as values. Absent if it contains none. */
      readonly parts?: readonly MessagePart[]
      readonly on?: string
    }

/** What a new agent has to be told, where that is not the default. */
interface StartFlags {
  readonly dc?: string
  readonly rack?: string
  readonly tokens?: number
  /** Agents that it contacts first, in a cluster without keys, which has no code. */
  readonly seeds?: readonly string[]
  /** Its other flags, with their values, by what the agents of this cluster have in common. */
  readonly more?: readonly string[]
}

/** The cases in which a step is due: whoever knows the hosts and the plans decides. */
export const CASES = {
  running: 'if one runs already',
  moved: 'if it runs at another address now',
  'all moved': 'if they run at other addresses now',
  gone: 'if it never comes back',
  'each gone': 'for each that never comes back',
  'all gone': 'if none of them ever comes back',
  'most gone': 'if most of them never come back',
  'disk gone': 'if its disk is gone',
  asks: 'once it asks to join',
  'all there': 'if all agents that are to begin are in `murmur status`',
  final: 'once you are sure that no agent goes back to the earlier release',
  late: 'if that takes longer',
  refuted: 'if they hold another record',
  'listed there': 'if that lists this host',
  unwanted: 'if the change is not wanted any more',
} as const

export type AdvisedStep = AdvisedAction & {
  /** Absent: it is the next step. */
  readonly when?: keyof typeof CASES
  /** What it is for, as the beginning of a sentence, where that is not plain. */
  readonly why?: string
  /** Names of nodes whose data is lost by it, unless others have it: the last resort. */
  readonly loses?: readonly string[]
}

/** What stands for a folder that the operator chooses. */
const EMPTY = 'EMPTY-DIR'
const CODE = msg`, with the CODE that ${remoteCommand('cluster code')} shows on another host`

/** The steps of a report, and the same as one text, for answers that have it as `next`. */
export interface Advice {
  readonly next: string
  readonly steps: readonly AdvisedStep[]
}

/** @param given a text asks for handiwork; '' for nothing */
export function advise(...given: readonly (AdvisedStep | MessageText)[]): Advice {
  const steps = given
    .filter((step) => step !== '')
    .map((step) => (typeof step === 'string' || step instanceof Message ? manualStep(step) : step))
  return { next: sayAll(steps), steps }
}

/** A step that the operator carries out by hand, following the text. */
export function manualStep(text: MessageText): Extract<AdvisedAction, { do: 'mend' }> {
  const { parts } = toMessage(text)
  const isPlain = parts.every((part) => typeof part === 'string')
  return { do: 'mend', how: String(text), ...(!isPlain && { parts }) }
}

/** Why something cannot be, and what helps. */
export interface AdvisedRefusal {
  /** Without a full stop. */
  readonly reason: string
  readonly steps?: readonly AdvisedStep[]
}

/** The reason with the steps as one text, as answers and logs have it. */
export function sayRefused({ reason, steps = [] }: AdvisedRefusal): string {
  return steps.length === 0 ? reason : `${sentence(reason)} ${sayAll(steps)}`
}

/** A step with its sentence, for programs that do not know all kinds of steps. */
export function toldStep(step: AdvisedStep): AdvisedStep & { readonly says: string } {
  return { ...step, says: say(step) }
}

export function sayAll(steps: readonly AdvisedStep[]): string {
  return describeSteps(steps).text
}

export function describeSteps(steps: readonly AdvisedStep[]): Message {
  return joinMessages(steps.map(describeStep))
}

/** One step as one sentence. */
export function say(step: AdvisedStep): string {
  return describeStep(step).text
}

/** One step as one sentence, with its commands and settings as values. */
export function describeStep(step: AdvisedStep): Message {
  const { when, why, loses } = step
  const cases = [when && CASES[when], why, loses && 'as a last resort'].filter(
    (each) => each !== undefined,
  )
  const told = joinMessages([...cases, sayAction(step)], ', ')
  const cost =
    loses && `: data that only ${loses.length === 1 ? `${loses[0]} has` : 'they have'} is lost`
  // Handiwork is told in the words of others, which may begin with a name.
  const begun = step.do === 'mend' && cases.length === 0 ? told : capital(told)
  const whole = msg`${begun}${cost ?? ''}`
  return sentence(whole.text) === whole.text ? whole : msg`${whole}.`
}

/** The command of a step as words; undefined where it is none of murmur. */
export function commandOf(step: AdvisedAction): readonly string[] | undefined {
  switch (step.do) {
    case 'run':
      return step.argv
    case 'replace':
      return ['murmur', 'agent', '--replace', step.node, ...flagsOf(step, EMPTY)]
    case 'join':
      return ['murmur', 'agent', ...flagsOf(step, step.dataDir ?? EMPTY)]
    default:
      return undefined
  }
}

function capital({ parts: [first = '', ...rest] }: Message): Message {
  if (typeof first !== 'string') return new Message([first, ...rest])
  return new Message([first.charAt(0).toUpperCase(), first.slice(1), ...rest])
}

function describeCommand(step: AdvisedAction): MessageText {
  const [program = '', ...args] = commandOf(step) ?? []
  if (program !== 'murmur') return `\`${[program, ...args].map(shellWord).join(' ')}\``
  return 'on' in step ? remoteCommand('', ...args) : command('', ...args)
}

function sayAction(step: AdvisedAction): MessageText {
  const line = describeCommand(step)
  switch (step.do) {
    case 'start':
      return step.at === undefined
        ? `start ${listed(step.nodes)} again: nothing is lost by that`
        : `start the agent at ${step.at} with the data directory of ${listed(step.nodes)}, which it runs without`
    case 'stop':
      return `stop ${step.node}`
    case 'replace':
      return msg`start a new agent in its place: ${line}${step.seeds ? '' : CODE}`
    case 'join':
      return msg`start it as a new node, without ${setting('new')}: ${line}${step.seeds ? '' : CODE}`
    case 'run':
      return msg`run ${line}${at(step.on)}`
    case 'wait':
      return `wait: ${step.for}`
    case 'keep':
      return `leave ${listed(step.nodes)} as ${step.nodes.length === 1 ? 'it is' : 'they are'}: the others need ${step.nodes.length === 1 ? 'it' : 'them'} now`
    case 'copy keyring':
      return `copy the keyring file of ${step.from} to ${listed(step.to)}${step.isFirst ? ', and name it there with --keyring' : ''}`
    case 'reconnect':
      return msg`do not give it up: kill and start it if ${remoteCommand('info')} on its host gets no
        answer, else mend the network or the keyring between its host and this one`
    case 'read':
      return `follow ${step.section} in the runbook`
    case 'restart': {
      const flags = step.flags === undefined ? '' : ` with ${step.flags.map(shellWord).join(' ')}`
      return msg`restart ${step.node}${flags}${step.halts ? ': requests fail until it is back' : msg`, once ${remoteCommand('drain --check')} on its host says that it may stop`}`
    }
    case 'mend':
      return msg`${new Message(step.parts ?? [step.how])}${at(step.on)}`
  }
}

function at(node: string | undefined): string {
  return node === undefined ? '' : ` on the host of ${node}`
}

/** A code has the addresses, the name and the key of the cluster. */
function flagsOf({ dc, rack, tokens, seeds, more = [] }: StartFlags, dataDir: string): string[] {
  return [
    ...(seeds === undefined ? ['--join', 'CODE'] : ['--seeds', seeds.join()]),
    ...['--data-dir', dataDir],
    ...(dc === undefined ? [] : ['--dc', dc]),
    ...(rack === undefined ? [] : ['--rack', rack]),
    ...(tokens === undefined ? [] : ['--tokens', String(tokens)]),
    ...more,
  ]
}
