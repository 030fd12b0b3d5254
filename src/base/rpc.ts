/**
 * The transport between the data planes of nodes: questions with one answer, and streams of pieces
 * that the asker draws at its own pace. Frames arrive whole, in order and unchanged, or the call
 * rejects with an RpcError. A question may have been carried out although its answer was lost, so
 * handlers must be idempotent. `rpcContract` tests any implementation of this interface.
 */
import type { Address, Millis } from './machine.js'

/** Largest question, answer or piece, in bytes. */
export const PIECE_BYTES = 1024 * 1024

/**
 * Flow control: how many bytes of a stream the answering side may send ahead of the asker. The last
 * piece may go beyond it.
 */
export const CREDIT_BYTES = 2 * 1024 * 1024

/** A part of a stream. */
export interface Piece {
  /** Names the end of this piece: the value of `from` when the stream is opened again after it. */
  readonly position: Uint8Array
  readonly bytes: Uint8Array
}

/** The answering side, which tells questions apart by the name of their method. */
export interface Service {
  /** A rejection reaches the asker as an RpcError `refused` with the same message. */
  answer(method: string, body: Uint8Array, by: Address): Promise<Uint8Array>
  /**
   * The transport takes the next piece only while the asker has room, and ends the iteration early
   * when the asker leaves.
   *
   * @param from the position of the last piece that the asker has taken, empty at the beginning
   */
  stream(method: string, body: Uint8Array, from: Uint8Array, by: Address): AsyncIterable<Piece>
}

/** How a request to another replica is sent. */
export interface CallOptions {
  /** The longest wait for the answer, or between two pieces. */
  readonly timeout: Millis
  /** Questions of one lane may queue behind each other; those of different lanes should not. */
  readonly lane?: string
}

/** Questions and streams between the data planes of nodes. */
export interface Rpc {
  /**
   * Sets the service that answers questions; before that, and for unknown methods, they are
   * refused.
   */
  serve(service: Service): void
  ask(to: Address, method: string, body: Uint8Array, options: CallOptions): Promise<Uint8Array>
  /**
   * Pieces in order, each once: after a break it is opened again behind the last piece taken, until
   * nothing came for `timeout`. Leaving the loop early ends it on the other side too.
   */
  open(to: Address, method: string, body: Uint8Array, options: CallOptions): AsyncIterable<Piece>
  /** Ends everything that is under way. */
  close(): Promise<void>
}

// ANCHOR: trouble
/**
 * unreachable: no connection, so nothing was done. broken: the connection ended; the question may
 * have been carried out. timeout: no answer in time; likewise. foreign: the other side belongs to
 * another cluster. refused: the other side gives the reason. closed: this side has closed the
 * transport.
 */
export type RpcTrouble = 'unreachable' | 'broken' | 'timeout' | 'foreign' | 'refused' | 'closed'
// ANCHOR_END: trouble

/**
 * Codes of refusals: the other side does not know the method (another release), or keeps no rows.
 */
export const UNKNOWN_QUESTION = 'question.unknown'
export const UNKNOWN_SERVICE = 'service.unknown'

/** Why a question to another node was not answered. */
export class RpcError extends Error {
  override readonly name = 'RpcError'
  readonly trouble: RpcTrouble
  /** The code of the `Refusal` on the other side; '' without one. */
  readonly code: string

  constructor(trouble: RpcTrouble, message: string, cause?: unknown, code = '') {
    super(message, { cause })
    this.trouble = trouble
    this.code = code
  }
}

/** Thrown by a service to refuse a question with a code that the asker can test for. */
export class ServiceRefusal extends Error {
  readonly code: string

  constructor(code: string, message: string) {
    super(message)
    this.code = code
  }
}

/** What `stream` of a service throws for a method of which the service has no stream. */
export function unknownStream(method: string): Error {
  return new Error(`there is no stream ${method}`)
}

/** Peers recognize this error by the start of its text, so it must not be reworded. */
export function unknownQuestion(method: string): ServiceRefusal {
  return new ServiceRefusal(UNKNOWN_QUESTION, `there is no question ${method}`)
}
