import { render } from 'preact'
import { App } from './app.tsx'
import { installSanitizer } from './sanitize.ts'

installSanitizer()
render(<App />, document.body)
