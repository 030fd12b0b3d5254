/**
 * Opens the data plane of an external store, with the file that holds the store's ID. This module is
 * loaded only with `--external-data`.
 */
import { join } from 'node:path'
import * as v from 'valibot'
import { readFileIfExists, replaceFile, syncDirectory } from '../../../../agent/disk/atomic-file.ts'
import { OperatorError } from '../../../../agent/failure.ts'
import type { Host } from '../../../../agent/feature.ts'
import { tryParseJson } from '../../../../base/wire/json.ts'
import { ExternalDataPlane } from './external-data-plane.ts'
import type { KvState } from '../kv-sources.ts'
import { createNodePlatform } from '../node-platform.ts'
import type { StoreIdentityFile } from './store-connection.ts'

const STORE_FILE = 'store.json'

const StoreIdentitySchema = v.object({
  id: v.nullable(v.string()),
  address: v.nullable(v.string()),
})

/** @throws {OperatorError} data.damaged */
export async function openExternalDataPlane(host: Host): Promise<KvState> {
  const identityFile = await openIdentityFile(host.configuration.dataDir)
  return new ExternalDataPlane(host, { ...createNodePlatform(host), identityFile }).state
}

async function openIdentityFile(directory: string): Promise<StoreIdentityFile> {
  const path = join(directory, STORE_FILE)
  const content = await readFileIfExists(path)
  const stored = content ? tryParseJson(content.toString()) : { id: null, address: null }
  if (!v.is(StoreIdentitySchema, stored))
    throw new OperatorError(
      'data.damaged',
      `The file ${path}, which holds the ID of the external store, is corrupt.`,
      'Check that the store still has its data, and then delete the file.',
    )
  return {
    stored,
    async write(identity) {
      await replaceFile(path, `${JSON.stringify(identity)}\n`)
      await syncDirectory(directory)
    },
  }
}
