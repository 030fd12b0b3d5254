/**
 * The changes that the dashboard offers. Each draft describes the fields of its dialog and builds
 * the API request from their values.
 */
import { natural } from '../../base/natural.js'
import { shellWord } from '../../base/shell-word.js'
import type { NodeAnswer } from '../../client/answers.js'
import { copiesIn, noCopies } from '../../client/copies.js'
import { questionFor, type ApiQuestion } from '../../client/question.js'
import type { ChangeBody } from '../../client/wishes.js'

export interface Draft {
  readonly title: string
  /** A description of the effect, for changes that the agent cannot preview. */
  readonly says?: string
  readonly fields?: readonly DraftField[]
  /** The label of a checkbox that accepts a risk, like `--force` on the command line. */
  readonly risk?: string
  /** Text that the user must type to confirm a destructive change. */
  readonly typed?: string
  /**
   * The message shown after submitting. The default says that the change continues in the
   * background.
   */
  readonly done?: string
  /** The role that a token needs for the change; `operate` by default. */
  readonly role?: string
  /** Whether the change applies to the agent that serves the page rather than to its cluster. */
  readonly isOwn?: true
  /** Whether the agent can preview the change. */
  readonly previewed: boolean
  readonly request: (given: DraftInput) => ChangeRequest
}

export interface DraftField {
  readonly name: string
  readonly label: string
  readonly value: string
  /** The values to choose from. If absent, the field takes free text. */
  readonly among?: readonly string[]
  /** Whether the value may have several lines. */
  readonly isLong?: boolean
}

/** What the user has entered. */
export interface DraftInput {
  /** The field values by field name. */
  readonly values: Readonly<Record<string, string>>
  /** Whether the risk is accepted. */
  readonly isRisked: boolean
}

export interface ChangeRequest {
  /**
   * Builds the HTTP request.
   * @param dry whether to request only a preview
   */
  readonly question: (dry: boolean) => ApiQuestion
  /** The equivalent command line. */
  readonly command: string
  /** A validation error, if the input is invalid. */
  readonly problem?: string
}

function changing(body: ChangeBody, command: string): ChangeRequest {
  const tried = { ...body, dry: true }
  const question = (dry: boolean): ApiQuestion =>
    questionFor('POST /v1/changes', { body: dry ? tried : body })
  return { question, command }
}

/** Builds a `murmur` command line, skipping empty arguments. */
function lineOf(...words: readonly string[]): string {
  return ['murmur', ...words.filter((word) => word !== '').map(shellWord)].join(' ')
}

/**
 * Builds a command line that ends with user-supplied text, inserting `--` if any of it looks like a
 * flag.
 */
export function lineWith(command: string, ...texts: readonly string[]): string {
  const end = texts.some((text) => text.startsWith('-')) ? ' --' : ''
  return [`murmur ${command}${end}`, ...texts.map(shellWord)].join(' ')
}

/** The request uses the host ID, because two nodes may share a name. */
export function decommission(node: Named): Draft {
  const { hostId, name } = node
  return {
    title: `Decommission ${name}`,
    risk: 'Force, even if fewer nodes or racks remain than the replication factor needs',
    previewed: true,
    request: ({ isRisked: force }) =>
      changing(
        { kind: 'leave', node: hostId, force },
        lineOf('decommission', called(node), force ? '--force' : ''),
      ),
  }
}

interface Named {
  readonly hostId: string
  readonly name: string
  /**
   * Whether another node has the same name, for example this node's former identity before it lost
   * its disk.
   */
  readonly isNamesake?: boolean
}

/** Returns the node's name, or its host ID if the name is ambiguous. */
function called({ hostId, name, isNamesake }: Named): string {
  return isNamesake === true ? hostId : name
}

/** Never accepts data loss; that requires `murmur remove --accept-data-loss`. */
export function remove(nodes: readonly Named[]): Draft {
  const names = nodes.map(({ name }) => name)
  return {
    title: `Remove ${names.join(', ')}`,
    typed: names.join(' '),
    previewed: true,
    request: () =>
      changing(
        { kind: 'remove', nodes: nodes.map(({ hostId }) => hostId), acceptDataLoss: false },
        lineOf('remove', ...nodes.map(called)),
      ),
  }
}

/** @param others the names of possible replacements: nodes that are up and not yet ring members */
export function replace(node: Named, others: readonly string[]): Draft {
  const { hostId, name } = node
  const by = { name: 'by', label: 'Replacement', value: others[0] ?? '', among: others }
  return {
    title: `Replace ${name}`,
    fields: [by],
    risk: 'Accept data loss in ranges that have no quorum of live replicas',
    typed: name,
    previewed: true,
    request: ({ values: { by = '' }, isRisked: acceptDataLoss }) =>
      changing(
        { kind: 'replace', node: hostId, by, acceptDataLoss },
        lineOf('replace', called(node), '--by', by, acceptDataLoss ? '--accept-data-loss' : ''),
      ),
  }
}

export function forget(node: Named): Draft {
  const { hostId, name } = node
  return plain(`Forget ${name}`, { kind: 'forget', node: hostId }, ['forget', called(node)], false)
}

export const found: Draft = {
  ...plain('Bootstrap the ring', { kind: 'found' }, ['cluster', 'bootstrap'], false),
  says: 'All nodes that are up now become its initial members. Nodes started later join automatically.',
}

export function cancel(id: string, what: string): Draft {
  return plain(`Cancel: ${what || id}`, { kind: 'cancel', id }, ['cancel', id], true)
}

export const rebalance: Draft = {
  title: 'Rebalance the ring',
  fields: [{ name: 'bar', label: 'Max. imbalance (ratio to rack mean)', value: '1.05' }],
  previewed: true,
  request: ({ values: { bar = '' } }) =>
    changing({ kind: 'rebalance', bar: Number(bar) }, lineOf('rebalance', '--max-imbalance', bar)),
}

/** @param replication in the form of `--replication`: `dc1=3,dc2=2` */
export function keyspace(kind: 'create' | 'alter', name: string, replication: string): Draft {
  const copies = { name: 'replication', label: 'Replication factor', value: replication }
  return {
    title: kind === 'create' ? 'Create a keyspace' : `Alter ${name}`,
    fields: kind === 'create' ? [{ name: 'name', label: 'Name', value: name }, copies] : [copies],
    previewed: true,
    request: ({ values }) => {
      const named = values['name'] ?? name
      const wanted = (values['replication'] ?? '').trim().replaceAll(/ *= */g, '=')
      const read = copiesIn(wanted)
      const request = changing(
        { kind, keyspace: named, replication: read ?? {} },
        lineOf('keyspace', kind, named, '--replication', wanted),
      )
      return read === undefined
        ? { ...request, problem: `Replication factor: ${noCopies(wanted)}` }
        : request
    },
  }
}

/** Proposes three replicas in each datacenter that has ring members. */
export function createKeyspace(nodes: readonly Pick<NodeAnswer, 'dc' | 'state'>[]): Draft {
  const members = nodes.filter(({ state }) => state !== 'left' && state !== 'joining')
  const dcs = [...new Set(members.map(({ dc }) => dc))].sort(natural)
  return keyspace('create', '', dcs.map((dc) => `${dc}=3`).join())
}

export function drop(name: string): Draft {
  const body = { kind: 'drop', keyspace: name } as const
  return { ...plain(`Drop ${name}`, body, ['keyspace', 'drop', name], true), typed: name }
}

export function configure(name: string, value: string): Draft {
  return {
    title: `Set ${name}`,
    // A single-line field would drop the line breaks.
    fields: [
      { name: 'value', label: 'Value (empty resets it)', value, isLong: value.includes('\n') },
    ],
    previewed: true,
    request: ({ values: { value: wanted = '' } }) =>
      changing(
        { kind: 'configure', name, value: wanted },
        wanted === '' ? lineOf('config', 'reset', name) : lineWith('config set', name, wanted),
      ),
  }
}

export const upgrade = plain(
  'Upgrade the feature level',
  { kind: 'upgrade' },
  ['config', 'upgrade'],
  true,
)

/** Stops the agent that serves this page. */
export function stop(how: 'drain' | 'leave', name: string): Draft {
  return {
    title: how === 'drain' ? `Stop ${name} for a restart` : `Stop ${name} and mark it as left`,
    isOwn: true,
    risk: 'Force, even if this breaks a quorum',
    typed: name,
    previewed: false,
    request: ({ isRisked }) => ({
      question: () => questionFor(`POST /v1/${how}`, isRisked ? {} : { safe: true }),
      command: lineOf(how, name, isRisked ? '' : '--if-safe'),
    }),
  }
}

/**
 * Starts a repair ahead of schedule.
 * @param name the keyspace, or '' for all
 */
export function compare(name: string): Draft {
  return {
    title: name === '' ? 'Repair all keyspaces' : `Repair ${name}`,
    previewed: false,
    request: () => ({
      question: () =>
        questionFor('POST /v1/repair', { body: name === '' ? {} : { keyspace: name } }),
      command: lineOf('repair', 'now', name),
    }),
  }
}

/**
 * Creates a draft without input fields.
 * @param words the arguments of the equivalent command
 */
function plain(
  title: string,
  body: ChangeBody,
  words: readonly string[],
  previewed: boolean,
): Draft {
  const wish = changing(body, lineOf(...words))
  return { title, previewed, request: () => wish }
}

/**
 * Converts a replication description to the form of `--replication`.
 * @param replication `NetworkTopologyStrategy {dc1=3, dc2=2}` or `SimpleStrategy {3}`
 */
export function copiesOf(replication: string): string {
  const [, kind = '', inner = ''] = /^(\w+) \{(.*)\}$/.exec(replication) ?? []
  // Remove only the spaces after commas, since a datacenter name may contain spaces.
  return kind === 'SimpleStrategy' ? `simple:${inner}` : inner.replaceAll(', ', ',')
}
