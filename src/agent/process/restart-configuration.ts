/** Derives the settings with which an agent restarts itself from those with which it runs. */
import { joinAddress } from '../../base/address.ts'
import type { Address } from '../../base/machine.ts'
import type { Configuration } from '../configuration/configuration.ts'
import type { AddressMove } from '../health/address-watch.ts'
import { createObservation } from '../joining/observation.ts'
import { splitValidAddress } from '../net/advertised-address.ts'

const MAX_ADDED_SEEDS = 8

export const WAS_MEMBER = createObservation(
  'was-member',
  'this agent was in a ring with others before its address changed',
  'If all of them are gone, restart this agent',
)

/**
 * Leaves out `new` and `join`, whose effects the running configuration contains already. An
 * ephemeral agent forgets its ring, so it takes the other members as seeds.
 *
 * @param others the addresses of the other members of its ring
 */
export function getRestartConfiguration(
  running: Configuration,
  others: readonly Address[],
): Configuration {
  const { ephemeral, origins, seeds } = running
  const added = ephemeral ? others.slice(0, MAX_ADDED_SEEDS) : []
  return Object.freeze({
    ...running,
    new: false,
    join: '',
    seeds: [...new Set([...seeds, ...added])],
    // Local discovery would replace seeds that do not count as set.
    origins: { ...origins, of: { seeds: origins.usual, ...origins.of } },
  })
}

/** Puts the hosts of a move into `bind` and `advertise`. The ports stay, since they may be 0. */
export function withMovedHosts(
  configuration: Configuration,
  move: AddressMove | undefined,
): Configuration {
  if (move === undefined) return configuration
  const withHost = (address: string, host: string): string =>
    joinAddress(host, splitValidAddress(address)[1])
  return {
    ...configuration,
    bind: withHost(configuration.bind, move.boundHost),
    advertise: withHost(configuration.advertise, splitValidAddress(move.to)[0]),
  }
}
