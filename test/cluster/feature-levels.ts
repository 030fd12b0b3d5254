/** Feature levels for tests that must hold whether or not this release has a level of its own. */
import type { VirtualHost } from '../../simulations/engine/host.ts'
import type { World } from '../../simulations/engine/world.ts'
import { BUILD_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { encodeBuild } from '../../src/cluster/changes/wire/build-metadata.ts'
import { BASE_FEATURE_LEVEL, MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'

/** A level to which a ring can be raised. Simulated nodes can claim it even if no build has it yet. */
export const NEXT_LEVEL = BASE_FEATURE_LEVEL + 1

/** Whether real agents have a level to raise after an upgrade from the last release. */
export const HAS_NEW_LEVEL = MAX_FEATURE_LEVEL >= NEXT_LEVEL

/** Lets a node without an agent gossip the build to whose level `config upgrade` raises the ring. */
export function publishNextBuild(world: World, host: VirtualHost): void {
  const value = encodeBuild({ version: 'test', commit: null, featureLevel: NEXT_LEVEL })
  world.sendCommand(host, { kind: 'publish', key: BUILD_METADATA_KEY, value })
}
