/**
 * Tests the datagram cipher against the RFC test vector and against ciphertexts from released
 * agents.
 */
import { randomBytes } from 'node:crypto'
import { expect, test } from '@jest/globals'
import { aeadOpen, aeadSeal } from '../../../../src/features/security/encryption/cipher.ts'

const fromHex = (hex: string): Buffer => Buffer.from(hex.replace(/\s/g, ''), 'hex')

/** RFC 8439, 2.8.2. */
const rfcVector = {
  key: Buffer.from(Array.from({ length: 32 }, (_, i) => 0x80 + i)),
  nonce: fromHex('07000000 4041424344454647'),
  header: fromHex('50515253 c0c1c2c3 c4c5c6c7'),
  plaintext: Buffer.from(
    "Ladies and Gentlemen of the class of '99: If I could offer you only one tip for the future, sunscreen would be it.",
  ),
  sealed: fromHex(`50515253 c0c1c2c3 c4c5c6c7
    d31a8d34648e60db7b86afbc53ef7ec2 a4aded51296e08fea9e2b5a736ee62d6
    3dbea45e8ca9671282fafb69da92728b 1a71de0a9e060b2905d6a5b67ecd3b36
    92ddbd7f2d778b8c9803aee328091b58 fab324e4fad675945585808b4831d7bc
    3ff4def08e4b7a9de576d26586cec64b 6116
    1ae10b594f09e26a7e902ecbd0600691`),
}

const key = fromHex('00112233445566778899aabbccddeeff'.repeat(2))
const header = fromHex('e101c0ffee0123456789abcdef00000000000000')
/** Encrypted with HACL*, the implementation that released agents use. */
const releasedVectors = [
  { plaintext: '', ciphertext: '6e8f99b77ceb0cdf50535e0226a08b6e' },
  { plaintext: 'ping', ciphertext: 'c0433073 bda15deb93e392f5b8716b5742238d33' },
  {
    plaintext:
      'a rumor of more than one block of the cipher, so that its counter moves on: n7 is alive again at 10.0.0.7:7946',
    ciphertext: `d10a2c611752835e9c3f74bc8165733fcef417b2a3161938b6d06be2aeecbcf0
      5aabe86cbd1498372106789283eba32fcf3ee41d9723f582774e87830b999e27
      bae385d48ac46997445942073225c83562ab3f43df612ef71993f5cd383de8fc
      03e2f893b982688fae30344f4aa3d81d837df41a50e364c89664810de6bd`,
  },
].map(({ plaintext, ciphertext }) => ({
  ...{ key, header, nonce: header.subarray(8), plaintext: Buffer.from(plaintext) },
  sealed: Buffer.concat([header, fromHex(ciphertext)]),
}))

test.each([rfcVector, ...releasedVectors])(
  'test vector %# encrypts and decrypts correctly, and fails with a wrong key',
  (vector) => {
    expect(aeadSeal(vector.key, vector.nonce, vector.header, vector.plaintext)).toEqual(
      vector.sealed,
    )
    expect(aeadOpen(vector.key, vector.nonce, vector.header.length, vector.sealed)).toEqual(
      vector.plaintext,
    )
    expect(
      aeadOpen(randomBytes(32), vector.nonce, vector.header.length, vector.sealed),
    ).toBeUndefined()
  },
)
