/**
 * Formats a gossip message as text for traces and golden scripts, with node names in place of
 * instance IDs.
 */
import type { Claim, MemberIntroduction, Rumor } from './claim.js'
import { NOBODY, type HostId, type Tag } from '../identity.js'
import type { MessageBody, Message, RowsPart, Want } from './message.js'
import { isGone } from '../precedence.js'

/** Maps numeric wire values to readable labels. */
export interface Legend {
  readonly tag: (tag: Tag) => string
  readonly sequence: (sequence: number) => string
  /** Returns the node's name, or undefined for an unknown host ID. */
  readonly host: (hostId: HostId) => string | undefined
}

export function messageWords(message: Message, legend: Legend): string {
  const asks = message.whoAreYou ? ', identity requested' : ''
  const told = [
    ...(message.clusterName === '' ? [] : [`of cluster ${message.clusterName}`]),
    ...message.rumors.map((rumor) => rumorWords(rumor, legend)),
    ...(message.buckets.length === 0 ? [] : [`checksums of ${message.buckets.length} buckets`]),
    ...(message.rows === null ? [] : [rowsWords(message.rows, legend)]),
    ...message.wants.map((want) => wantWords(want, legend)),
  ]
  const rest = told.length === 0 ? '' : ` { ${told.join('; ')} }`
  return `${bodyWords(message.body, legend)}${asks}${rest}`
}

function bodyWords(body: MessageBody, { tag, sequence }: Legend): string {
  switch (body.kind) {
    case 'ping': {
      const whom = body.target === NOBODY ? 'any node' : tag(body.target)
      return `ping ${sequence(body.seq)} for ${whom}`
    }
    case 'ack':
    case 'nack':
    case 'mistaken':
      return `${body.kind} ${sequence(body.seq)}`
    case 'ping-req':
      return `ping-req ${sequence(body.seq)}: ping ${tag(body.target)}, nack after ${body.patience} ms`
    case 'relayed':
      return `relayed ${sequence(body.seq)}: ${tag(body.target)} responded at incarnation ${body.incarnation}`
    case 'gossip':
      return 'gossip'
    case 'foreign':
      return `foreign: this is cluster ${body.cluster}`
  }
}

function rumorWords(rumor: Rumor, legend: Legend): string {
  switch (rumor.kind) {
    case 'claim':
      return claimWords(rumor, legend)
    case 'introduction':
      return introductionWords(rumor)
    case 'fact': {
      const value = rumor.value === null ? 'is deleted' : `has ${rumor.value.length} bytes`
      return `${legend.tag(rumor.about)}: metadata ${rumor.key} ${value}, version ${rumor.version}`
    }
    case 'version':
      return `${legend.tag(rumor.about)}: metadata version ${rumor.version} is available`
  }
}

function claimWords({ about, state, incarnation, accusers }: Claim, legend: Legend): string {
  const by = accusers.map((accuser) => legend.tag(accuser.by))
  const said = by.length === 0 ? '' : `, reported by ${by.join(' and ')}`
  return `${legend.tag(about)} is ${state} at ${incarnation}${said}`
}

function introductionWords({ identity, state, incarnation }: MemberIntroduction): string {
  const { name, address, generation } = identity
  const how = isGone(state) ? state : `${state} at ${incarnation}`
  return `member ${name} at ${address}, generation ${generation}, ${how}`
}

function rowsWords({ fold, told, rows }: RowsPart, { tag }: Legend): string {
  const whom = rows.map((row) => tag(row.about)).join(', ')
  return `${told.length} of ${fold} buckets contain ${whom === '' ? 'no members' : whom}`
}

function wantWords({ about, after }: Want, { tag }: Legend): string {
  return `requests ${tag(about)}${after === 0 ? '' : `, metadata after version ${after}`}`
}
