/** Authenticated encryption with ChaCha20-Poly1305 (RFC 8439). */
import { createCipheriv, createDecipheriv } from 'node:crypto'

export const TAG_BYTES = 16
const CIPHER = 'chacha20-poly1305'
const OPTIONS = { authTagLength: TAG_BYTES }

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
