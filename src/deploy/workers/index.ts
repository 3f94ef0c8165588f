/** In an I/O worker: serves the apps with the same router as the main thread. */
import type { CreateInterceptor } from '../../server/workers/thread/index.ts'
import { AppRouter } from '../app-router.ts'
import type { WorkerSettings } from '../types.ts'
import { BridgedApps } from './bridged-apps.ts'

export const interceptApps: CreateInterceptor = (context) => {
  const settings = context.settings as WorkerSettings // sent by hosting.ts
  const apps = new BridgedApps(context, settings.revision)
  return {
    interceptor: new AppRouter(apps, settings),
    start: () => apps.start(),
    stop: () => apps.stop(),
  }
}
