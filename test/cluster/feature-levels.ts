/** Feature levels for tests that must hold whether or not this release has a level of its own. */
import { BASE_FEATURE_LEVEL, MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'

/** A level to which a ring can be raised. Simulated nodes can claim it even if no build has it yet. */
export const NEXT_LEVEL = BASE_FEATURE_LEVEL + 1

/** Whether real agents have a level to raise after an upgrade from the last release. */
export const HAS_NEW_LEVEL = MAX_FEATURE_LEVEL >= NEXT_LEVEL
