/**
 * The changes that the dashboard offers. Each draft describes the fields of its dialog and builds
 * the API request from their values.
 */
import { decodeChangeLabel, toCommandLabel } from '../../../../base/text/change-labels.ts'
import { escapeText } from '../../../../base/text/escape-text.ts'
import { formatCount } from '../../../../base/text/quantity.ts'
import { shellQuote } from '../../../../base/text/shell-quote.ts'
import type { PreviewResponse } from '../../../../client/api/change-schemas.ts'
import type { NodeResponse } from '../../../../client/api/response-schemas.ts'
import { parseReplicationOption } from '../../../../base/settings/replication-option.ts'
import { listDataDatacenters } from '../../../../client/replication-factors.ts'
import { buildHttpRequest, type HttpRequestSpec } from '../../../../client/api/route-types.ts'
import type { ChangeBody } from '../../../../client/api/request-schemas.ts'

export interface ChangeDraft {
  readonly title: string
  /** A description of the effect, where no preview of the agent shows it. */
  readonly description?: string
  readonly fields?: readonly DraftField[]
  /** The label of a checkbox that accepts a risk, like `--force` on the command line. */
  readonly risk?: string
  /** Text that the user must type to confirm a destructive change. */
  readonly confirmationText?: string
  /**
   * The message shown after submitting. The default says that the change continues in the
   * background.
   */
  readonly doneMessage?: string
  /** The role that a token needs for the change; `operate` by default. */
  readonly role?: string
  /** Whether the change applies to the agent that serves the page rather than to its cluster. */
  readonly targetsAgent?: true
  /** Whether the agent can preview the change. */
  readonly hasPreview: boolean
  readonly request: (input: DraftInput) => DraftRequest
}

export interface DraftField {
  readonly name: string
  readonly label: string
  readonly value: string
  /** The values to choose from. If absent, the field takes free text. */
  readonly choices?: readonly string[]
  /** Whether the value may have several lines. */
  readonly isMultiline?: boolean
}

/** What the user has entered. */
export interface DraftInput {
  /** The field values by field name. */
  readonly values: Readonly<Record<string, string>>
  /** Whether the risk is accepted. */
  readonly isRiskAccepted: boolean
}

export interface DraftRequest {
  /**
   * Builds the HTTP request.
   * @param dry whether to request only a preview
   * @param seen the preview that the user has seen, which must still hold
   */
  readonly build: (
    dry: boolean,
    seen?: Pick<PreviewResponse, 'digest' | 'forecast'>,
  ) => HttpRequestSpec
  /** The equivalent command line. */
  readonly command: string
  /** A validation error, if the input is invalid. */
  readonly problem?: string
  /** A doubt about valid input, which the agent's preview does not raise. */
  readonly warning?: string | undefined
}

function createRingRequest(body: ChangeBody, command: string): DraftRequest {
  const build: DraftRequest['build'] = (dry, seen) =>
    buildHttpRequest('POST /v1/changes', {
      body: {
        ...body,
        ...(dry && { dry }),
        ...(seen && { ifRecord: seen.digest, ifForecast: seen.forecast }),
      },
    })
  return { build, command }
}

/** The page shows invisible characters as escapes, which a shell decodes only in `$'...'`. */
function quoteVisibly(text: string): string {
  if (escapeText(text) === text) return shellQuote(text)
  const escaped = Array.from(text.replaceAll(/['\\]/g, '\\$&'), (character) =>
    escapeText(character) === character
      ? character
      : Array.from(
          new TextEncoder().encode(character),
          (byte) => `\\x${byte.toString(16).padStart(2, '0')}`,
        ).join(''),
  )
  return `$'${escaped.join('')}'`
}

/** Builds a `murmur` command line, skipping empty arguments. */
function formatCommand(...args: readonly string[]): string {
  return ['murmur', ...args.filter((word) => word !== '').map(quoteVisibly)].join(' ')
}

/**
 * Builds a command line that ends with user-supplied text, inserting `--` if any of it looks like a
 * flag.
 */
export function formatCommandWithText(command: string, ...texts: readonly string[]): string {
  const end = texts.some((text) => text.startsWith('-')) ? ' --' : ''
  return [`murmur ${command}${end}`, ...texts.map(quoteVisibly)].join(' ')
}

/** The request uses the host ID, because two nodes may share a name. */
export function decommissionDraft(node: NodeRef): ChangeDraft {
  const { hostId, name } = node
  return {
    title: `Decommission ${name}`,
    risk: 'Force, even if fewer nodes or racks remain than the replication factor needs',
    confirmationText: name,
    hasPreview: true,
    request: ({ isRiskAccepted: force }) =>
      createRingRequest(
        { kind: 'leave', node: hostId, force },
        formatCommand('decommission', toNodeArgument(node), force ? '--force' : ''),
      ),
  }
}

interface NodeRef {
  readonly hostId: string
  readonly name: string
  /**
   * Whether another node has the same name, for example this node's former identity before it lost
   * its disk.
   */
  readonly hasDuplicateName?: boolean
}

/** Returns the node's name, or its host ID if the name is ambiguous. */
function toNodeArgument({ hostId, name, hasDuplicateName }: NodeRef): string {
  return hasDuplicateName === true ? hostId : name
}

/** Never accepts data loss; that requires `murmur remove --accept-data-loss`. */
export function removeDraft(nodes: readonly NodeRef[]): ChangeDraft {
  const names = nodes.map(({ name }) => name)
  return {
    title: `Remove ${names.join(', ')}`,
    confirmationText: names.join(' '),
    hasPreview: true,
    request: () =>
      createRingRequest(
        { kind: 'remove', nodes: nodes.map(({ hostId }) => hostId), acceptDataLoss: false },
        formatCommand('remove', ...nodes.map(toNodeArgument)),
      ),
  }
}

/**
 * @param candidates the names of possible replacements: nodes that are up and not yet ring members
 */
export function replaceDraft(node: NodeRef, candidates: readonly string[]): ChangeDraft {
  const { hostId, name } = node
  const by = { name: 'by', label: 'Replacement', value: candidates[0] ?? '', choices: candidates }
  return {
    title: `Replace ${name}`,
    fields: [by],
    risk: 'Accept data loss in ranges that have no quorum of live replicas',
    confirmationText: name,
    hasPreview: true,
    request: ({ values: { by = '' }, isRiskAccepted: acceptDataLoss }) =>
      createRingRequest(
        { kind: 'replace', node: hostId, by, acceptDataLoss },
        formatCommand(
          'replace',
          toNodeArgument(node),
          '--by',
          by,
          acceptDataLoss ? '--accept-data-loss' : '',
        ),
      ),
  }
}

export function forgetDraft(node: NodeRef): ChangeDraft {
  const { hostId, name } = node
  return createSimpleDraft(
    `Forget ${name}`,
    { kind: 'forget', node: hostId },
    ['forget', toNodeArgument(node)],
    false,
  )
}

export const bootstrapDraft: ChangeDraft = {
  ...createSimpleDraft('Bootstrap the ring', { kind: 'found' }, ['cluster', 'bootstrap'], false),
  description:
    'All nodes that are up now become its initial members. Nodes started later join automatically.',
}

export function cancelDraft(id: string, what: string): ChangeDraft {
  const title = `Cancel: ${toCommandLabel(what) || id}`
  const draft = createSimpleDraft(title, { kind: 'cancel', id }, ['cancel', id], true)
  const description =
    'If the join has started, the node is banned and its agent exits. It can join again only with ' +
    'an empty data directory.'
  return decodeChangeLabel(what).kind === 'join' ? { ...draft, description } : draft
}

export const rebalanceDraft: ChangeDraft = {
  title: 'Rebalance the ring',
  fields: [{ name: 'bar', label: 'Max. imbalance (ratio to fair share)', value: '1.05' }],
  hasPreview: true,
  request: ({ values: { bar = '' } }) => {
    const ratio = Number(bar)
    const request = createRingRequest(
      { kind: 'rebalance', bar: ratio },
      formatCommand('rebalance', '--max-imbalance', bar),
    )
    return ratio >= 1.001 && ratio <= 10
      ? request
      : { ...request, problem: 'The imbalance must be a number from 1.001 to 10, such as 1.05.' }
  },
}

/**
 * @param replication in the form of `--replication`: `dc1=3,dc2=2`
 * @param dcs the datacenters to which a bare factor such as `3` applies
 */
export function keyspaceDraft(
  kind: 'create' | 'alter',
  name: string,
  replication: string,
  dcs: readonly string[],
): ChangeDraft {
  const replicationField = { name: 'replication', label: 'Replication factor', value: replication }
  return {
    title: kind === 'create' ? 'Create a keyspace' : `Alter ${name}`,
    fields:
      kind === 'create'
        ? [{ name: 'name', label: 'Name', value: name }, replicationField]
        : [replicationField],
    ...(kind === 'create' && {
      risk: 'Reuse the name of a dropped keyspace even if replicas that are cut off could lose rows',
    }),
    hasPreview: true,
    request: ({ values, isRiskAccepted }) => {
      const named = values['name'] ?? name
      const wanted = (values['replication'] ?? '').trim().replaceAll(/ *= */g, '=')
      const factors = parseReplicationOption(wanted, dcs)
      const request = createRingRequest(
        {
          kind,
          keyspace: named,
          replication: typeof factors === 'string' ? {} : factors,
          ...(isRiskAccepted && { acceptDataLoss: true }),
        },
        formatCommand(
          'keyspace',
          kind,
          named,
          '--replication',
          wanted,
          isRiskAccepted ? '--accept-data-loss' : '',
        ),
      )
      if (typeof factors === 'string')
        return { ...request, problem: `Replication factor: ${factors}.` }
      return /^\w{1,48}$/.test(named)
        ? request
        : { ...request, problem: 'The name must have 1 to 48 letters, digits and underscores.' }
    },
  }
}

/** Proposes three replicas in each datacenter that can hold them. */
export function createKeyspaceDraft(
  nodes: readonly Pick<NodeResponse, 'dc' | 'state' | 'tokens'>[],
): ChangeDraft {
  const dcs = listDataDatacenters(nodes)
  const draft = keyspaceDraft('create', '', dcs.map((dc) => `${dc}=3`).join(), dcs)
  const request: ChangeDraft['request'] = (input) => {
    const factors = parseReplicationOption(input.values['replication']?.trim() ?? '', dcs)
    const warning = typeof factors === 'string' ? undefined : checkFactors(factors, nodes)
    return { ...draft.request(input), warning }
  }
  return { ...draft, request }
}

/** An agent accepts any factors for a new keyspace, because its nodes may be yet to come. */
function checkFactors(
  replication: Readonly<Record<string, string>>,
  nodes: readonly Pick<NodeResponse, 'dc' | 'state' | 'tokens'>[],
): string | undefined {
  const factors = Object.entries(replication)
  if (factors.every(([, factor]) => Number(factor) === 0))
    return 'The keyspace would have no replicas, so it could store no row.'
  const owners = nodes.filter(({ tokens, state }) => tokens > 0 && state !== 'left')
  for (const [name, factor] of factors) {
    const isSimple = name === 'replication_factor'
    const { length } = owners.filter(({ dc }) => isSimple || dc === name)
    if (Number(factor) > length)
      return `The replication factor is ${factor}, but ${isSimple ? 'the ring' : name} has ${formatCount(length, 'node')}.`
  }
  return undefined
}

export function dropKeyspaceDraft(name: string): ChangeDraft {
  return {
    title: `Drop ${name}`,
    description: `This deletes all rows of ${name} on every node, and cannot be undone.`,
    risk: 'Accept the loss of rows that replicas acknowledge while they are cut off',
    confirmationText: name,
    doneMessage: 'Dropped on all members that are up.',
    hasPreview: true,
    request: ({ isRiskAccepted }) =>
      createRingRequest(
        { kind: 'drop', keyspace: name, ...(isRiskAccepted && { acceptDataLoss: true }) },
        formatCommand('keyspace', 'drop', name, isRiskAccepted ? '--accept-data-loss' : ''),
      ),
  }
}

export function configureDraft(name: string, value: string): ChangeDraft {
  return {
    title: `Set ${name}`,
    // A single-line field would drop the line breaks.
    fields: [
      { name: 'value', label: 'Value (empty resets it)', value, isMultiline: value.includes('\n') },
    ],
    hasPreview: true,
    request: ({ values: { value: wanted = '' } }) =>
      createRingRequest(
        { kind: 'configure', name, value: wanted },
        wanted === ''
          ? formatCommand('config', 'reset', name)
          : formatCommandWithText('config set', name, wanted),
      ),
  }
}

export const upgradeDraft = createSimpleDraft(
  'Upgrade the feature level',
  { kind: 'upgrade' },
  ['config', 'upgrade'],
  true,
)

/** Stops the agent that serves this page. */
export function stopDraft(mode: 'drain' | 'leave', name: string): ChangeDraft {
  return {
    title: mode === 'drain' ? `Stop ${name} for a restart` : `Stop ${name} and mark it as left`,
    targetsAgent: true,
    risk: 'Force, even if this breaks a quorum',
    confirmationText: name,
    hasPreview: false,
    request: ({ isRiskAccepted }) => ({
      build: () => buildHttpRequest(`POST /v1/${mode}`, isRiskAccepted ? {} : { safe: true }),
      command: formatCommand(mode, name, isRiskAccepted ? '' : '--if-safe'),
    }),
  }
}

/**
 * Starts a repair ahead of schedule.
 * @param name the keyspace, or '' for all
 */
export function repairDraft(name: string): ChangeDraft {
  return {
    title: name === '' ? 'Repair all keyspaces' : `Repair ${name}`,
    doneMessage: 'Repair requested. The column "Last full repair" shows how far it has come.',
    hasPreview: false,
    request: () => ({
      build: () =>
        buildHttpRequest('POST /v1/repair', { body: name === '' ? {} : { keyspace: name } }),
      command: formatCommand('repair', 'now', name),
    }),
  }
}

/**
 * Creates a draft without input fields.
 * @param args the arguments of the equivalent command
 */
function createSimpleDraft(
  title: string,
  body: ChangeBody,
  args: readonly string[],
  hasPreview: boolean,
): ChangeDraft {
  const request = createRingRequest(body, formatCommand(...args))
  return { title, hasPreview, request: () => request }
}

/**
 * Converts a replication description to the form of `--replication`.
 * @param replication `NetworkTopologyStrategy {dc1=3, dc2=2}` or `SimpleStrategy {3}`
 */
export function toReplicationFlag(replication: string): string {
  const [, kind = '', inner = ''] = /^(\w+) \{(.*)\}$/.exec(replication) ?? []
  // Remove only the spaces after commas, since a datacenter name may contain spaces.
  return kind === 'SimpleStrategy' ? `simple:${inner}` : inner.replaceAll(', ', ',')
}
