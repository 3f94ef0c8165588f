// The service worker: without a network, the page comes from the device. The build puts the page's files into FILES.
const CACHE = 'anchat'
/** A network that hardly works is like none. */
const PATIENCE_MS = 2_000

addEventListener('install', (event) => event.waitUntil(keep()))
addEventListener('activate', (event) => event.waitUntil(clients.claim()))
addEventListener('fetch', (event) => {
  if (event.request.url.startsWith(location.origin)) event.respondWith(answer(event.request))
})

async function keep() {
  const cache = await caches.open(CACHE)
  await cache.addAll(FILES)
  const wanted = FILES.map((file) => new URL(file, location).href)
  for (const request of await cache.keys()) if (!wanted.includes(request.url)) await cache.delete(request)
  await skipWaiting()
}

async function answer(request) {
  const kept = await caches.match(request, { cacheName: CACHE, ignoreSearch: true })
  if (kept === undefined) return fetch(request)
  const fresh = fetch(request).then(
    (response) => (response.ok ? response : kept),
    () => kept,
  )
  return Promise.race([fresh, new Promise((resolve) => setTimeout(resolve, PATIENCE_MS, kept))])
}
