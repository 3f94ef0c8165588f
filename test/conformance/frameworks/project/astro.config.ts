// Astro stays at version 6, because 7 has no `astro db`.
import db from '@astrojs/db'

export default { integrations: [db()] }
