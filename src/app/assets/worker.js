// Shows pushes, sends the choices of their buttons, and says when the server cannot be reached. It keeps no incident.

/**
 * @typedef {object} Push
 * @property {{title: string, body: string, navigate: string, tag: string}} notification
 * @property {string} id The same when the server retries a message.
 * @property {boolean} loud
 * @property {?string} answer Where buttons post their choice.
 * @property {[string, string][]} buttons The choice and the label of each.
 */

const worker = /** @type {ServiceWorkerGlobalScope} */ (/** @type {unknown} */ (self));
const { scope } = worker.registration;
const OFFLINE = `${scope}offline`;
const TIMEOUT_MS = 15000;
const SEEN_MAX = 100;

/** @type {(title: string, options: object) => Promise<void>} */
const show = (title, options) => worker.registration.showNotification(title, { icon: `${scope}icon.png`, ...options });

/** Remembers a push. @param {string} id @returns {Promise<boolean>} Whether it was shown before. */
async function isRepeat(id) {
  const seen = await caches.open('pd-pushes');
  const key = `${scope}pushes/${id}`;
  if (await seen.match(key)) return true;
  await seen.put(key, new Response());
  await Promise.all((await seen.keys()).slice(0, -SEEN_MAX).map((old) => seen.delete(old)));
  return false;
}

/** Tells the server about the subscription that replaces an expired one. @param {PushSubscriptionChangeEvent} event */
async function resubscribe({ oldSubscription, newSubscription }) {
  const { pushManager } = worker.registration;
  // The specification lets a browser pass neither subscription.
  const applicationServerKey = oldSubscription?.options.applicationServerKey ?? (await serverKey());
  const subscription = newSubscription ?? (await pushManager.subscribe({ userVisibleOnly: true, applicationServerKey }));
  const { endpoint, keys } = subscription.toJSON();
  const body = new URLSearchParams({ address: `${endpoint}#${keys?.p256dh}.${keys?.auth}` });
  await fetch(`${scope}me/push`, { method: 'POST', body, signal: AbortSignal.timeout(TIMEOUT_MS) });
}

/** @returns {Promise<string | undefined>} The key that the page stored when push was turned on. */
const serverKey = async () => (await caches.match(`${scope}push-key`))?.text();

/** @param {?PushMessageData} data */
async function showPush(data) {
  try {
    /** @type {Push} */
    const push = data?.json();
    const { title, body, tag } = push.notification;
    const actions = push.answer ? push.buttons.map(([action, label]) => ({ action, title: label })) : [];
    // When in doubt, ring.
    const silent = Boolean(push.id) && (await isRepeat(push.id).catch(() => false));
    await show(title, { body, tag, actions, data: push, silent, renotify: !silent, requireInteraction: push.loud });
  } catch {
    // Browsers end a subscription whose pushes show nothing.
    await show('New notification from pd', {});
  }
}

/** @type {(push: Push, choice: string) => Promise<void>} */
async function answer(push, choice) {
  const body = new URLSearchParams({ choice, sure: 'yes' });
  const options = /** @type {const} */ ({ method: 'POST', body, credentials: 'omit' });
  const reply = await fetch(push.answer ?? '', { ...options, signal: AbortSignal.timeout(TIMEOUT_MS) }).catch(() => null);
  if (reply?.ok) return;
  const { title, tag } = push.notification;
  const why = reply ? (await reply.text()).slice(0, 200) : 'No response from pd.';
  const failure = choice === 'acknowledge' ? 'NOT acknowledged' : 'NOT completed';
  await show(`${failure}: tap to open`, { body: `${why}\n${title}`, tag, data: push, renotify: true, requireInteraction: true });
}

worker.addEventListener('install', (event) => {
  worker.skipWaiting();
  event.waitUntil(caches.open('pd').then((cache) => cache.add(OFFLINE)));
});

worker.addEventListener('fetch', (event) => {
  if (event.request.mode !== 'navigate') return;
  event.respondWith(fetch(event.request).catch(async () => (await caches.match(OFFLINE)) ?? Response.error()));
});

worker.addEventListener('push', (event) => event.waitUntil(showPush(event.data)));

worker.addEventListener('pushsubscriptionchange', (event) => event.waitUntil(resubscribe(event)));

worker.addEventListener('notificationclick', (event) => {
  /** @type {?Push} */
  const push = event.notification.data;
  event.notification.close();
  event.waitUntil(push && event.action ? answer(push, event.action) : worker.clients.openWindow(push?.notification.navigate ?? scope));
});
