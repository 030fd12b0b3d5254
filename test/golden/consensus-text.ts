/** Describes the messages and events of ring consensus and of the locks, in the terms of Paxos. */
import { NO_AUTHOR } from '../../src/cluster/change-request.ts'
import { expandPaxosMessage } from '../../src/cluster/changes/paxos/delta-messages.ts'
import type { Ballot, RingMessage } from '../../src/cluster/changes/wire/message.ts'
import type { LockBody, LockReply, LockRequest } from '../../src/locks/lock-message.ts'
import type { LockValue } from '../../src/locks/lock.ts'
import type { NodeEvent } from '../../src/node/node.ts'
import { decodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { describeReasons } from '../../src/cluster/record/record-reasons.ts'

/** A message as a script shows it. `show` selects it by `kind`. */
export interface DescribedMessage {
  readonly kind: string
  readonly text: string
}

/** @param records the sender's records, one of which is the base of a delta */
export function describeRingMessage(
  { head, body: sent }: RingMessage,
  records: readonly EncodedRecord[],
): DescribedMessage {
  const base = records.find(({ digest }) => digest === head.digest)
  const body = (base && expandPaxosMessage(sent, base)) ?? sent
  const paxos = (text: string): DescribedMessage => ({ kind: 'paxos', text })
  switch (body.kind) {
    case 'prepare':
      return paxos(`prepare ${formatBallot(body.ballot)} for epoch ${head.epoch + 1}`)
    case 'promise': {
      const { ballot, accepted } = body
      const earlier =
        accepted &&
        `, has accepted ${formatRecord(accepted.value)} in ${formatBallot(accepted.ballot)}`
      return paxos(`promise ${formatBallot(ballot)}${earlier ?? ''}`)
    }
    case 'accept':
      if (body.inputs !== null) return paxos(`validate ${formatRecord(body.value)}`)
      return paxos(`accept ${formatBallot(body.ballot)} ${formatRecord(body.value)}`)
    case 'accepted':
      return paxos(`accepted ${formatBallot(body.ballot)}`)
    case 'nack': {
      // A nack of the validation ballot may mean approval; see `toValidationBallot`.
      const { ballot, promised } = body
      if (ballot.proposer === NO_AUTHOR && ballot.round === promised.round)
        return paxos(`no objection, has promised ${formatBallot(promised)}`)
      return paxos(`nack, has promised ${formatBallot(promised)}`)
    }
    case 'objection':
      return paxos(`objection: ${body.reason}`)
    case 'records':
    case 'recordDeltas':
      return { kind: 'records', text: `records up to epoch ${head.epoch}` }
    case 'ack': {
      const streamed = body.streamedMoves.length > 0 ? ', has streamed' : ''
      return { kind: 'progress', text: `has applied epoch ${head.epoch}${streamed}` }
    }
    case 'recovery': {
      const state =
        body.lost.length > 0
          ? `is fenced against ${body.lost.join(', ')}`
          : 'has the recovered ring'
      return { kind: 'recovery', text: `${state}, at epoch ${head.epoch}` }
    }
    default:
      return { kind: body.kind, text: body.kind }
  }
}

function formatBallot({ round, proposer }: Ballot): string {
  return `(${round}, ${proposer})`
}

function formatRecord(bytes: Uint8Array): string {
  const decoded = decodeRecord(bytes)
  return decoded === undefined
    ? 'an undecodable record'
    : `"${describeReasons(decoded.record).join(', ')}"`
}

export function describeLockMessage(body: LockBody): DescribedMessage {
  switch (body.kind) {
    case 'requests':
      return { kind: 'caspaxos', text: body.requests.map(formatRequest).join('; ') }
    case 'replies':
      return { kind: 'caspaxos', text: body.replies.map(formatReply).join('; ') }
    case 'free':
      return { kind: 'caspaxos', text: `free ${body.locks.map(({ name }) => name).join(', ')}` }
    case 'renew':
    case 'renewed':
      return { kind: 'renewals', text: `${body.kind} session of ${body.session.host}` }
    case 'leaseQuery':
      return {
        kind: 'leases',
        text: `${body.revoke ? 'revoke' : 'query'} session of ${body.session.host}`,
      }
    case 'holderQuery':
      return { kind: 'leases', text: `query grant ${body.token} of ${body.name}` }
    case 'holderStatus':
      return { kind: 'leases', text: `grant ${body.token} is ${body.isHeld ? 'held' : 'released'}` }
    case 'leaseStatus': {
      const ending = body.revoke ? 'is revoked' : 'has expired'
      const status = body.remainingMs > 0 ? `has ${body.remainingMs} ms left` : ending
      return { kind: 'leases', text: `session of ${body.session.host} ${status}` }
    }
    case 'fetchRegisters':
      return { kind: 'transfer', text: 'fetch registers' }
    case 'registerPage': {
      const registers = body.registers.map(({ name, value }) => `${name} ${formatLock(value)}`)
      return {
        kind: 'transfer',
        text: `registers [${registers.join('; ')}], promised up to ${body.minPromised}`,
      }
    }
    default:
      return { kind: body.kind, text: body.kind }
  }
}

function formatRequest(request: LockRequest): string {
  switch (request.kind) {
    case 'prepare':
      return `prepare ${request.name} ${request.ballot}${request.force ? ', forced' : ''}`
    case 'accept':
      return `accept ${request.name} ${request.ballot}: ${formatLock(request.value)}`
    case 'wait':
    case 'leave':
      return `${request.kind} ${request.name}`
  }
}

function formatReply(reply: LockReply): string {
  switch (reply.kind) {
    case 'promise': {
      const verdict = reply.promised ? 'promise' : 'no promise'
      const revoked = reply.isHolderRevoked ? ', session revoked' : ''
      const higher =
        reply.highestPromised > reply.ballot ? `, has promised ${reply.highestPromised}` : ''
      return `${verdict} ${reply.name} ${reply.ballot}: ${formatLock(reply.value)}${revoked}${higher}`
    }
    case 'accepted':
      return `accepted ${reply.name} ${reply.ballot}`
    case 'nack':
      return `nack ${reply.name} ${reply.ballot}, has promised ${reply.highestPromised}`
  }
}

function formatLock({ holder, token }: LockValue): string {
  return holder === null ? 'free' : `held by ${holder.session.host} with token ${token}`
}

/** Returns undefined for an event that needs no shorter form than the agent's log gives it. */
export function describeConsensusEvent(event: NodeEvent): string | undefined {
  switch (event.kind) {
    case 'ring.changed':
      return `${event.kind} to epoch ${event.epoch}: ${event.why.join(', ')}`
    case 'ring.lost':
      return `${event.kind} its ballot for epoch ${event.epoch}: ${event.reason}`
    case 'ring.copy':
      return `${event.kind}: stream ${event.tasks.length} ranges`
    case 'lock.released':
      return event.kind
    case 'lock.granted':
    case 'lock.lost':
      return `${event.kind} ${event.name}, token ${event.token}`
    case 'lock.waiting':
      return `${event.kind} ${event.name}: ${event.value === null ? `no ${event.why}` : formatLock(event.value)}`
    case 'lock.resting':
      return `${event.kind} for ${event.left} ms`
    default:
      return undefined
  }
}
