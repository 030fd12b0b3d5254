/** Encodes an error as the head (error code) and body (message) of a rejection frame. */
import { ServiceRejection, RpcError } from '../../../../base/rpc.ts'
import { CorruptRowError, StorageError } from '../../../../base/storage.ts'
import { encodeUtf8, readUtf8 } from '../../../../base/utf8.ts'
import { errorMessage } from '../../../../base/text/error-details.ts'

export function encodeRpcRejection(error: unknown): readonly [head: Uint8Array, body: Uint8Array] {
  return [encodeUtf8(getErrorCode(error)), encodeUtf8(errorMessage(error))]
}

function getErrorCode(error: unknown): string {
  if (error instanceof CorruptRowError) return 'row.damaged'
  if (error instanceof StorageError) return `storage.${error.kind}`
  return error instanceof ServiceRejection ? error.code : ''
}

/** Converts a peer's rejection frame to an error. */
export function decodeRpcRejection(head: Uint8Array, body: Uint8Array): RpcError {
  const message = readUtf8(body) ?? 'the error message is not valid UTF-8'
  return new RpcError('refused', message, undefined, readUtf8(head) ?? '')
}
