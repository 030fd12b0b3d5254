/** The agent's side of the local token. See `local-token-file.ts`. */
import { timingSafeEqual } from 'node:crypto'
import { rm } from 'node:fs/promises'
import type { Socket } from 'node:net'
import { writeLocalToken } from '../../../agent/disk/local-token-file.ts'
import type { Scope } from '../../../agent/system/scope.ts'
import { isLoopback } from '../../../base/address.ts'
import type { Address } from '../../../base/machine.ts'
import { generateToken, hashToken, type TokenGrant } from './grants.ts'

/** The only request beyond the role `read` that the local token may make. */
export const LOCAL_REQUEST = 'POST /v1/drain'

interface Request {
  readonly socket: Pick<Socket, 'remoteAddress' | 'localAddress'>
}

export class LocalAccess {
  private readonly token = generateToken()
  /** No entry of a tokens file can have this name. */
  private readonly grant = {
    name: '(local)',
    roles: ['read'],
    digest: hashToken(this.token),
  } as const
  private path: string | undefined

  /** Writes the token to the data directory, and deletes it when the scope closes. */
  async publish(scope: Scope, dataDir: string, api: Address): Promise<void> {
    const path = await writeLocalToken(dataDir, { token: this.token, api })
    this.path = path
    scope.defer(() => rm(path, { force: true }))
  }

  /** Returns the token's file, but only to a client on this host. */
  getFile(request: Request): string | undefined {
    return isFromThisHost(request) ? this.path : undefined
  }

  /** Returns the grant if the digest is the local token's, and the client is on this host. */
  findGrant(request: Request, digest: Uint8Array): TokenGrant | undefined {
    return timingSafeEqual(this.grant.digest, digest) && isFromThisHost(request)
      ? this.grant
      : undefined
  }
}

/** Both addresses are undefined for a Unix socket. */
function isFromThisHost({ socket: { remoteAddress, localAddress } }: Request): boolean {
  return remoteAddress === localAddress || isLoopback(remoteAddress ?? '')
}
