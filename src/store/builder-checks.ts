/** Runs the direct checks of the builder's storage and transport, when `murmur contract` asks. */
import { writeFile } from 'node:fs/promises'
import { errorMessage } from '../base/text/error-details.ts'
import type { RowStorage, StoreTransport } from './row-storage.ts'
import { checkStorage } from './storage-check.ts'
import { canSendTo, checkTransport } from './transport-check.ts'

/** The result of the transport's check is in a second file, whose name has this suffix. */
export const TRANSPORT_CHECK_SUFFIX = '.transport'

interface BuilderParts {
  readonly storage: RowStorage
  readonly send: StoreTransport
  readonly address: string
}

/** Writes each check's first problem to a file that STORE_CHECK_FILE names, or leaves it empty. */
export async function runChecksIfAsked({ storage, send, address }: BuilderParts): Promise<void> {
  const path = process.env['STORE_CHECK_FILE']
  if (path === undefined) return
  await writeFile(path, await checkStorage(storage).then(() => '', errorMessage))
  // Outside this check, a store never sends to itself, so a transport need not support that.
  if (!(await canSendTo(address, send))) return
  const problem = await checkTransport(address, send).then(() => '', errorMessage)
  await writeFile(path + TRANSPORT_CHECK_SUFFIX, problem)
}
