// This import must come first: it repairs `navigator.language`, which other modules read as they load.
import './language.ts'

import { render } from 'preact'
import { App } from './app.tsx'
import { ignoreRepeatedPresses } from './single-press.ts'

ignoreRepeatedPresses()
render(<App />, document.getElementById('app') as HTMLElement)
