/** Locates the local Chromium for browser tests. The path is undefined if it is not installed. */
import { findOnPath } from '../../scripts/mdbook.ts'

const path = process.env['PATH'] ?? ''

/** The headless shell comes first: the full browser also renders its own interface for every page. */
export const browserPath: string | undefined =
  ['chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome']
    .map((name) => findOnPath(name, path))
    .find((found) => found !== null) ?? undefined
