/**
 * The file with the local token: an API token that lets the agent's user and root drain the agent
 * on its own host. It is valid for one run of the agent. The permissions of the data directory
 * protect it, like the keyring, which grants much more.
 */
import { basename, resolve } from 'node:path'
import * as v from 'valibot'
import { readJsonFile, replaceFile } from './atomic-file.ts'

const LOCAL_TOKEN_FILE = 'local-token.json'

const LocalTokenSchema = v.object({
  token: v.string(),
  /** The address on which the agent's API listens. The token must be sent nowhere else. */
  api: v.string(),
})

type LocalToken = v.InferOutput<typeof LocalTokenSchema>

/** Returns the absolute path of the file. */
export async function writeLocalToken(dataDir: string, content: LocalToken): Promise<string> {
  const path = resolve(dataDir, LOCAL_TOKEN_FILE)
  await replaceFile(path, `${JSON.stringify(content)}\n`)
  return path
}

/**
 * Returns undefined unless this user can read a local token there.
 * @param path comes from a server, so it may name any file
 */
export async function readLocalToken(path: string): Promise<LocalToken | undefined> {
  return basename(path) === LOCAL_TOKEN_FILE ? readJsonFile(path, LocalTokenSchema) : undefined
}
