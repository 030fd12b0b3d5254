/**
 * Structured advice for operators. Tests execute the steps, the dashboard turns them into buttons,
 * and this file renders them as text. Steps are ordered by cost: a step that loses data comes last
 * and states the condition under which it applies.
 *
 * Steps appear in API responses and in gossip, so their kinds, fields and conditions are frozen.
 */
import { formatList } from './format-list.ts'
import {
  command,
  joinMessages,
  StructuredMessage,
  msg,
  remoteCommand,
  setting,
  toMessage,
  type MessagePart,
  type MessageText,
} from './message.ts'
import { toSentence } from './sentence.ts'
import { shellQuote } from './shell-quote.ts'

/**
 * An action for the operator. A node is identified by its name, or by its host ID if the name is
 * not unique.
 */
export type AdvisedAction =
  /**
   * Starts agents that are down, each with its original data directory. `at` is the address of an
   * agent that currently runs without that directory.
   */
  | { readonly do: 'start'; readonly nodes: readonly string[]; readonly at?: string }
  | { readonly do: 'stop'; readonly node: string }
  /** Starts a new agent with an empty data directory to replace a member. */
  | ({ readonly do: 'replace'; readonly node: string } & StartFlags)
  /** Starts a new agent with an empty data directory to join as an additional node. */
  | ({ readonly do: 'join'; readonly dataDir?: string } & StartFlags)
  /**
   * Runs a command on the host of node `on`. Without `on`, any host that can reach an agent's API
   * will do.
   */
  | { readonly do: 'run'; readonly argv: readonly string[]; readonly on?: string }
  /**
   * Waits for something that happens automatically. `parts` is the structured form of the text in
   * `for`.
   */
  | { readonly do: 'wait'; readonly for: string; readonly parts?: readonly MessagePart[] }
  /** Leaves nodes untouched, because the cluster currently depends on their disks or votes. */
  | { readonly do: 'keep'; readonly nodes: readonly string[] }
  /**
   * Copies the keyring file from one host to others. `isFirst` is set if the target nodes were
   * started without a keyring.
   */
  | {
      readonly do: 'copy keyring'
      readonly from: string
      readonly to: readonly string[]
      readonly isFirst?: true
    }
  /**
   * Restores connectivity. A node that seems down may hang, or this agent may be the isolated one.
   */
  | { readonly do: 'reconnect'; readonly nodes: readonly string[] }
  /** Follows a procedure in the runbook. */
  | { readonly do: 'read'; readonly section: string }
  /** Restarts a running agent, optionally with other flags, once it is safe to stop. */
  | {
      readonly do: 'restart'
      readonly node: string
      readonly flags?: readonly string[]
      /** Set if the other nodes cannot form a quorum without this node. */
      readonly halts?: true
    }
  /** A manual action for which there is no command. */
  | {
      readonly do: 'mend'
      readonly how: string
      /** The structured form of `how`. Absent if the text contains no commands or settings. */
      readonly parts?: readonly MessagePart[]
      readonly on?: string
    }

/** Non-default flags that a new agent needs. */
interface StartFlags {
  readonly dc?: string
  readonly rack?: string
  readonly tokens?: number
  /** Seed addresses. Used in unencrypted clusters, which have no join token. */
  readonly seeds?: readonly string[]
  /**
   * Additional flags and their values, derived from the settings that the cluster's agents share.
   */
  readonly more?: readonly string[]
}

/** The conditions under which a step applies. Only the operator can tell whether they hold. */
export const STEP_CONDITIONS = {
  running: 'if the agent is already running',
  moved: 'if it now runs at a different address',
  'all moved': 'if they now run at different addresses',
  gone: 'if the node is permanently lost',
  'each gone': 'for each node that is permanently lost',
  'all gone': 'if all of them are permanently lost',
  'most gone': 'if most of them are permanently lost',
  'disk gone': 'if its disk is lost',
  asks: 'to confirm the replacement once the new agent has asked to join',
  'all there': 'once all initial members are running',
  final: 'once you are sure that you will not downgrade',
  late: 'if that takes too long',
  refuted: 'if they have a different record',
  'listed there': 'if the output lists this host',
  unwanted: 'if you no longer want the change',
} as const

export type AdvisedStep = AdvisedAction & {
  /** The condition under which the step applies. Absent if the step is unconditional. */
  readonly when?: keyof typeof STEP_CONDITIONS
  /** The purpose of the step, if not obvious, phrased as the start of a sentence. */
  readonly why?: string
  /** Nodes whose unreplicated data this step destroys. Marks the step as a last resort. */
  readonly loses?: readonly string[]
}

/** Stops the agent of a host once that is safe. Unlike a mere check, it excludes other safe stops. */
export const SAFE_STOP_COMMAND = remoteCommand('drain --if-safe --wait 600')

/**
 * A clause of `why` that is shown after the action. It has no field of its own, because the
 * format of gossiped steps is frozen.
 */
export const SAFE_STOP_CLAUSE = msg`with the command ${SAFE_STOP_COMMAND} on its host`.text

/** Placeholder for a directory that the operator chooses. */
const EMPTY_DIR_PLACEHOLDER = 'EMPTY-DIR'
/** Explains `--join FILE`. Other users could see a token that is given on the command line. */
export const JOIN_TOKEN_HINT = msg`. FILE has the output of ${remoteCommand('cluster join-token')} on another host`

/**
 * The recommended steps of a report. `next` holds the same steps as one text, for API responses.
 */
export interface Advice {
  readonly next: string
  readonly steps: readonly AdvisedStep[]
}

/** Builds advice from steps. A text becomes a manual step, and empty strings are skipped. */
export function createAdvice(...items: readonly (AdvisedStep | MessageText)[]): Advice {
  const steps = items
    .filter((step) => step !== '')
    .map((step) =>
      typeof step === 'string' || step instanceof StructuredMessage ? manualStep(step) : step,
    )
  return { next: formatSteps(steps), steps }
}

/** A step that the operator carries out by hand, following the text. */
export function manualStep(text: MessageText): Extract<AdvisedAction, { do: 'mend' }> {
  return { do: 'mend', how: String(text), ...partsIfNotPlain(text) }
}

/** A step that waits for what the text describes. */
export function waitStep(text: MessageText): Extract<AdvisedAction, { do: 'wait' }> {
  return { do: 'wait', for: String(text), ...partsIfNotPlain(text) }
}

function partsIfNotPlain(text: MessageText): { parts?: readonly MessagePart[] } {
  const { parts } = toMessage(text)
  return parts.every((part) => typeof part === 'string') ? {} : { parts }
}

/** Why a request is not carried out, and the steps that resolve that. */
export interface Refusal<Code extends string = string> {
  readonly kind: 'refused'
  readonly code: Code
  readonly why: string
  readonly steps: readonly AdvisedStep[]
}

/** The reason why a request was rejected, and the steps that resolve it. */
export interface AdvisedRejection {
  /** Has no trailing period. */
  readonly reason: string
  readonly steps?: readonly AdvisedStep[]
  /** The API's error code, if the caller can retry. */
  readonly errorCode?: 'seed.silent'
}

/** Formats the reason and the steps as one text, for API responses and logs. */
export function formatRejection({ reason, steps = [] }: AdvisedRejection): string {
  return steps.length === 0 ? reason : `${toSentence(reason)} ${formatSteps(steps)}`
}

/**
 * A step as the API and the log show it: with its text in `says`, for clients that do not know its
 * kind. If the text contains commands or settings, `saysParts` has them as values.
 */
export function toApiStep(
  step: AdvisedStep,
): AdvisedStep & { readonly says: string; readonly saysParts?: readonly MessagePart[] } {
  const message = describeStep(step)
  const { parts: saysParts } = partsIfNotPlain(message)
  return { ...withoutParts(step), says: message.text, ...(saysParts && { saysParts }) }
}

/** The step as it is gossiped, where its text has no parts. */
export function withoutParts(step: AdvisedStep): AdvisedStep {
  if (step.do !== 'mend' && step.do !== 'wait') return step
  const { parts, ...plain } = step
  return parts === undefined ? step : plain
}

export function formatSteps(steps: readonly AdvisedStep[]): string {
  return describeSteps(steps).text
}

export function describeSteps(steps: readonly AdvisedStep[]): StructuredMessage {
  return joinMessages(steps.map(describeStep))
}

/** Formats a step as one plain-text sentence. */
export function formatStep(step: AdvisedStep): string {
  return describeStep(step).text
}

/** Describes a step in one sentence, keeping commands and settings structured. */
export function describeStep(step: AdvisedStep): StructuredMessage {
  const { when, why, loses } = step
  // A confirmation completes the step before it, and is no alternative to that step.
  const isLastResort = loses !== undefined && when !== 'asks'
  const clauses = why?.split(', ') ?? []
  const means = clauses.filter((each) => each === SAFE_STOP_CLAUSE)
  const conditions = [
    when && STEP_CONDITIONS[when],
    ...clauses.filter((each) => each !== SAFE_STOP_CLAUSE),
    isLastResort ? 'as a last resort' : undefined,
  ].filter((each) => each !== undefined)
  const body = joinMessages([...conditions, describeAction(step), ...means], ', ')
  const cost = loses && `. Data stored only on ${formatList(loses)} will be lost`
  // A manual step may start with a node name, whose case must not change.
  const capitalized = step.do === 'mend' && conditions.length === 0 ? body : capitalize(body)
  const message = msg`${capitalized}${cost ?? ''}`
  return toSentence(message.text) === message.text ? message : msg`${message}.`
}

/** Returns the command line of a step as an argument list, or undefined if the step has none. */
export function getStepCommand(step: AdvisedAction): readonly string[] | undefined {
  switch (step.do) {
    case 'run':
      return step.argv
    case 'replace':
      return [
        'murmur',
        'agent',
        '--replace',
        step.node,
        ...buildStartFlags(step, EMPTY_DIR_PLACEHOLDER),
      ]
    case 'join':
      return ['murmur', 'agent', ...buildStartFlags(step, step.dataDir ?? EMPTY_DIR_PLACEHOLDER)]
    default:
      return undefined
  }
}

function capitalize({ parts: [first = '', ...rest] }: StructuredMessage): StructuredMessage {
  if (typeof first !== 'string') return new StructuredMessage([first, ...rest])
  return new StructuredMessage([first.charAt(0).toUpperCase(), first.slice(1), ...rest])
}

function describeCommand(step: AdvisedAction): MessageText {
  const [program = '', ...args] = getStepCommand(step) ?? []
  if (program !== 'murmur') return `\`${[program, ...args].map(shellQuote).join(' ')}\``
  return 'on' in step ? remoteCommand('', ...args) : command('', ...args)
}

function describeAction(step: AdvisedAction): MessageText {
  const line = describeCommand(step)
  switch (step.do) {
    case 'start':
      if (step.at !== undefined)
        return `restart the agent at ${step.at} with the original data directory of ${formatList(step.nodes)}`
      return `start ${formatList(step.nodes)} again with ${step.nodes.length === 1 ? 'its existing data directory' : 'their existing data directories'}`
    case 'stop':
      return `stop ${step.node}`
    case 'replace':
      return msg`start a replacement: ${line}${step.seeds ? '' : JOIN_TOKEN_HINT}`
    case 'join':
      return msg`start it as a new node, without ${setting('new')}:
        ${line}${step.seeds ? '' : JOIN_TOKEN_HINT}`
    case 'run':
      return msg`run ${line}${formatHostSuffix(step.on)}`
    case 'wait':
      return msg`wait: ${new StructuredMessage(step.parts ?? [step.for])}`
    case 'keep':
      return `do not stop or change ${formatList(step.nodes, 'or')}: the cluster depends on ${step.nodes.length === 1 ? 'it' : 'them'} now`
    case 'copy keyring':
      return msg`copy the keyring file from ${step.from} to
        ${formatList(step.to)}${step.isFirst ? msg`, and set ${setting('keyring')} there` : ''}`
    case 'reconnect':
      return msg`do not remove the node. Run ${remoteCommand('info')} on its host. If the agent does
        not respond, kill and restart it. Otherwise check the network and the keyring`
    case 'read':
      return `follow the runbook section ${step.section}`
    case 'restart': {
      const flags = step.flags === undefined ? '' : ` with ${step.flags.map(shellQuote).join(' ')}`
      const caution = step.halts
        ? '. Requests fail until it is back'
        : msg`. To stop it safely, run ${SAFE_STOP_COMMAND} on its host`
      return msg`restart ${step.node}${flags}${caution}`
    }
    case 'mend':
      return msg`${new StructuredMessage(step.parts ?? [step.how])}${formatHostSuffix(step.on)}`
  }
}

function formatHostSuffix(node: string | undefined): string {
  return node === undefined ? '' : ` on the host of ${node}`
}

/**
 * Without seeds the flags use a join token, which contains the cluster's addresses, name and key.
 */
function buildStartFlags(
  { dc, rack, tokens, seeds, more = [] }: StartFlags,
  dataDir: string,
): string[] {
  return [
    ...(seeds === undefined ? ['--join', 'FILE'] : ['--seeds', seeds.join()]),
    ...['--data-dir', dataDir],
    ...(dc === undefined ? [] : ['--dc', dc]),
    ...(rack === undefined ? [] : ['--rack', rack]),
    ...(tokens === undefined ? [] : ['--tokens', String(tokens)]),
    ...more,
  ]
}
