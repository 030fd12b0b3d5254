/** Encodes an error as the head (error code) and body (message) of a rejection frame. */
import { ServiceRefusal, RpcError, UNKNOWN_QUESTION, UNKNOWN_SERVICE } from '../base/rpc.js'
import { DamagedRow, StorageError } from './storage.js'
import { encodeUtf8, readUtf8 } from '../base/utf8.js'
import { errorText } from '../base/thrown.js'

export function refusalParts(error: unknown): readonly [head: Uint8Array, body: Uint8Array] {
  return [encodeUtf8(codeOf(error)), encodeUtf8(errorText(error))]
}

function codeOf(error: unknown): string {
  if (error instanceof DamagedRow) return 'row.damaged'
  if (error instanceof StorageError) return `storage.${error.trouble}`
  return error instanceof ServiceRefusal ? error.code : ''
}

/** Converts a peer's rejection frame to an error. */
export function refusalIn(head: Uint8Array, body: Uint8Array): RpcError {
  const words = readUtf8(body) ?? 'the error message is not valid UTF-8'
  const code = (readUtf8(head) ?? '') || codeOfWords(words)
  return new RpcError('refused', words, undefined, code)
}

/** Infers the error code from the message, for agents of build 62f1bdf, which send no code. */
function codeOfWords(words: string): string {
  if (words.startsWith('there is no question ')) return UNKNOWN_QUESTION
  return words.startsWith('this node knows no ') ? UNKNOWN_SERVICE : ''
}
