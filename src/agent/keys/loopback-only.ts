import { isLoopback, splitAddress } from '../../base/address.ts'

/** The settings that can lead to another host. An address that is not set is ''. */
interface ClusterAddresses {
  readonly bind: string
  readonly advertise: string
  readonly advertiseInternal?: string
  readonly seeds: readonly string[]
}

/**
 * Returns the first address that is not written as a loopback one. Only a node without such an
 * address may use the loopback key, which no other host has.
 */
export function findAddressBeyondLoopback({
  bind,
  advertise,
  advertiseInternal = '',
  seeds,
}: ClusterAddresses): string | undefined {
  return [bind, advertise, advertiseInternal, ...seeds].find(
    (address) => address !== '' && !isLoopback(splitAddress(address)?.host ?? ''),
  )
}
