/** Encodes an error as the head (error code) and body (message) of a rejection frame. */
import { ServiceRejection, RpcError, UNKNOWN_METHOD_CODE, UNKNOWN_SERVICE_CODE } from './rpc.js'
import { DamagedRow, StorageError } from './storage.js'
import { encodeUtf8, readUtf8 } from './utf8.js'
import { errorMessage } from './error-details.js'

export function encodeRpcRejection(error: unknown): readonly [head: Uint8Array, body: Uint8Array] {
  return [encodeUtf8(getErrorCode(error)), encodeUtf8(errorMessage(error))]
}

function getErrorCode(error: unknown): string {
  if (error instanceof DamagedRow) return 'row.damaged'
  if (error instanceof StorageError) return `storage.${error.trouble}`
  return error instanceof ServiceRejection ? error.code : ''
}

/** Converts a peer's rejection frame to an error. */
export function decodeRpcRejection(head: Uint8Array, body: Uint8Array): RpcError {
  const message = readUtf8(body) ?? 'the error message is not valid UTF-8'
  const code = (readUtf8(head) ?? '') || inferLegacyCode(message)
  return new RpcError('refused', message, undefined, code)
}

/** Infers the error code from the message, for agents of build 62f1bdf, which send no code. */
function inferLegacyCode(message: string): string {
  if (message.startsWith('there is no question ')) return UNKNOWN_METHOD_CODE
  return message.startsWith('this node knows no ') ? UNKNOWN_SERVICE_CODE : ''
}
