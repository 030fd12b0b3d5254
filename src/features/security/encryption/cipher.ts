/** Authenticated encryption with ChaCha20-Poly1305 (RFC 8439). */
import { createCipheriv, createDecipheriv } from 'node:crypto'
import { OperatorError } from '../../../agent/failure.ts'
import { msg, setting } from '../../../base/text/message.ts'

export const TAG_BYTES = 16
const CIPHER = 'chacha20-poly1305'
const OPTIONS = { authTagLength: TAG_BYTES }
const KEY_BYTES = 32
const NONCE_BYTES = 12

/**
 * Tries the cipher, so that a runtime without it fails at startup instead of at the first packet.
 * @throws {OperatorError} cipher.unavailable
 */
export function checkCipherAvailable(): void {
  try {
    createCipheriv(CIPHER, new Uint8Array(KEY_BYTES), new Uint8Array(NONCE_BYTES), OPTIONS)
  } catch (cause) {
    throw new OperatorError(
      'cipher.unavailable',
      'Cannot encrypt traffic, because this runtime lacks the cipher ChaCha20-Poly1305.',
      msg`Use an official build of Node.js, with FIPS mode off. To run without a key, set
        ${setting('encryption', 'off')}.`,
      cause,
    )
  }
}

/**
 * Encrypts and authenticates.
 *
 * @param nonce 12 bytes, which must never be reused with the same key
 * @param header authenticated but not encrypted
 * @returns the header, the ciphertext and the tag
 */
export function aeadSeal(
  key: Uint8Array,
  nonce: Uint8Array,
  header: Uint8Array,
  content: Uint8Array,
): Buffer {
  const cipher = createCipheriv(CIPHER, key, nonce, OPTIONS)
  cipher.setAAD(header, { plaintextLength: content.length })
  const encrypted = cipher.update(content)
  cipher.final()
  return Buffer.concat([header, encrypted, cipher.getAuthTag()])
}

/**
 * Decrypts the output of `aeadSeal`.
 * @returns the plaintext, or undefined if authentication fails
 */
export function aeadOpen(
  key: Uint8Array,
  nonce: Uint8Array,
  headerLength: number,
  sealed: Uint8Array,
): Buffer | undefined {
  const end = sealed.length - TAG_BYTES
  const cipher = createDecipheriv(CIPHER, key, nonce, OPTIONS)
  cipher.setAAD(sealed.subarray(0, headerLength), { plaintextLength: end - headerLength })
  cipher.setAuthTag(sealed.subarray(end))
  const content = cipher.update(sealed.subarray(headerLength, end))
  try {
    cipher.final()
  } catch {
    return undefined
  }
  return content
}
