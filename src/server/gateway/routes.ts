/** Lists all routes. */

import { APP_ROUTES } from './apps.ts'
import { CACHE_ROUTES } from './cache.ts'
import { documentationRoutes } from './documentation.ts'
import { FEED_ROUTES } from './feeds.ts'
import { FILE_ROUTE } from './files.ts'
import { HEALTH_ROUTES, NETWORK_ROUTES } from './health.ts'
import { HRANA_ROUTES } from './hrana/routes.ts'
import { LOCK_ROUTES } from './locks.ts'
import { IDENTITY_ROUTES } from './login/identity.ts'
import { PAGE_ROUTES } from './login/page.ts'
import { TOKEN_ROUTES, WALLET_ROUTES } from './login/wallets.ts'
import { PROXY_ROUTES } from './proxy/routes.ts'
import { PUBSUB_ROUTES } from './pubsub.ts'
import type { MainRoute } from './route.ts'
import { SQL_ROUTES } from './sql/routes.ts'
import { STORAGE_ROUTES } from './storage.ts'

const DESCRIBED: readonly MainRoute[] = [
  ...HEALTH_ROUTES,
  ...WALLET_ROUTES,
  ...TOKEN_ROUTES,
  ...IDENTITY_ROUTES,
  ...PAGE_ROUTES,
  ...STORAGE_ROUTES,
  ...CACHE_ROUTES,
  ...FEED_ROUTES,
  ...LOCK_ROUTES,
  ...APP_ROUTES,
  ...NETWORK_ROUTES,
  ...SQL_ROUTES,
  FILE_ROUTE,
  ...HRANA_ROUTES,
  ...PUBSUB_ROUTES,
  ...PROXY_ROUTES,
]

export const ROUTES: readonly MainRoute[] = [...DESCRIBED, ...documentationRoutes(DESCRIBED)]
