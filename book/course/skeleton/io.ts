/** What a node needs outside the simulator: a durable WAL, a UDP socket, and encryption. */
import { closeSync, fsyncSync, openSync, writeSync } from 'node:fs'
import type { Address } from '../../../src/base/machine.ts'
import { Log } from './interfaces.ts'

// ANCHOR: io
/** Appends one line of JSON for each entry, and returns once they are durable. */
export function addLines(path: string, ...entries: readonly unknown[]): void {
  const file = openSync(path, 'a')
  writeSync(file, entries.map((entry) => `${JSON.stringify(entry)}\n`).join(''))
  fsyncSync(file)
  closeSync(file)
}

/** Makes the creation or renaming of the files in a directory durable. */
export function syncDirectory(path: string): void {
  const directory = openSync(path, 'r')
  fsyncSync(directory)
  closeSync(directory)
}

/** The write-ahead log of chapter 13, stored in a file. */
export class DiskLog extends Log {
  protected readonly path: string

  constructor(path: string) {
    // 1. Recover the complete lines, and pass the result on: super(first, records).
    super()
    this.path = path
    // 2. Write the live records to a new file, rename it over the old one, and sync the directory.
  }

  // 3. Override `append` and `trim`: add a line, and resolve once it is durable.
}

/** A UDP socket that is bound to one address, such as `127.0.0.1:7960`. */
export class Transport {
  protected readonly self: Address

  constructor(
    self: Address,
    _onMessage: (from: Address, bytes: Uint8Array) => void,
    _onReady: () => void,
  ) {
    this.self = self
    // 4. Open a socket: createSocket('udp4') of node:dgram. Call `onReady` once it is bound.
  }

  send(_to: Address, _bytes: Uint8Array): void {
    // 5. Send. Treat any error as a lost message.
  }

  close(): void {
    // 6. Close the socket, or the process cannot exit.
  }
}

/** Authenticated encryption of messages with a shared key of 32 bytes. */
export class Cipher {
  protected readonly key: Uint8Array

  constructor(key: Uint8Array) {
    this.key = key
  }

  seal(message: Uint8Array): Uint8Array {
    // 7. createCipheriv('aes-256-gcm', ...) of node:crypto, with a nonce of 12 random bytes.
    return message
  }

  /** Returns the plaintext, or undefined if the message fails authentication. */
  open(sealed: Uint8Array): Uint8Array | undefined {
    // 8. createDecipheriv, with the tag from `getAuthTag`. `final` throws if it does not match.
    return sealed
  }
}
// ANCHOR_END: io
