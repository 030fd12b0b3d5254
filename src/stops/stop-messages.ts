/** The requests of a safe stop. They use the RPC transport of rows, whose links they test. */
import { choice, flag, list, struct, union, varint, type Infer } from '../base/wire/codec.ts'
import { hostId } from '../cluster/record/fields.ts'
import { MAX_RECORD_MEMBERS } from '../cluster/record/record.ts'

export const STOP_SERVICE = 'stop'
export const CONFIRM_METHOD = `${STOP_SERVICE}/confirm`
export const PING_METHOD = `${STOP_SERVICE}/ping`

/** Each request names its recipient, because another node may have taken over its address. */
export const PingRequest = struct({ to: hostId })

export const ConfirmRequest = struct({
  to: hostId,
  from: hostId,
  /** Whether the sender intends to stop. Otherwise it only asks whether it could. */
  intendsToStop: flag,
  /** The members with which the recipient would have to form quorums. */
  peers: list(hostId, MAX_RECORD_MEMBERS),
})
export type ConfirmRequest = Infer<typeof ConfirmRequest>

export const ConfirmReply = union({
  confirmed: {
    /** The epoch of the sender's ring record, or 0. */
    epoch: varint,
    /** The roles that it can fill now. */
    roles: struct({ replica: flag, ringVoter: flag, lockVoter: flag }),
    /** The peers that did not respond to it, or that it has seen to be unstable. */
    missed: list(hostId, MAX_RECORD_MEMBERS),
  },
  /** No agent sends `unstable`. */
  declined: { reason: choice('stopping', 'unstable') },
})
export type ConfirmReply = Infer<typeof ConfirmReply>
