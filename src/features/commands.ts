/**
 * Imports the commands of the features in `list.ts`. The list cannot import them itself, because it
 * is part of the library, which must not depend on the CLI or on commander. The bundle has
 * static imports in place of this module, which load faster: see `scripts/bundle.ts`.
 */
import type { FeatureCommands } from '../cli/feature-commands.ts'
import { FEATURES } from './list.ts'

/** In the order of the list. */
export const featureCommands: readonly FeatureCommands[] = await Promise.all(
  FEATURES.filter(({ hasCommands }) => hasCommands).map(async ({ name }) => {
    // oxlint-disable-next-line typescript/no-unsafe-assignment -- each module declares this type
    const module: { commands: FeatureCommands } = await import(`./${name}/cli/index.ts`)
    return module.commands
  }),
)
