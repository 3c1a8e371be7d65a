<?php

// An impatient buyer, for `plait sweep`: orders under the name $PLAIT_ORDER, and sends a form again if it fails.

declare(strict_types=1);

const ATTEMPTS = 3;

$browser = curl_init();
curl_setopt_array($browser, [CURLOPT_RETURNTRANSFER => true, CURLOPT_COOKIEFILE => '', CURLOPT_PROXY => '']);

/** Gets a page, or sends it a form, until that succeeds. */
$insist = static function (string $path, ?array $form = null) use ($browser): string {
    curl_setopt($browser, CURLOPT_URL, getenv('SITE_URL') . $path);
    $method = $form === null ? [CURLOPT_HTTPGET => true] : [CURLOPT_POSTFIELDS => http_build_query($form)];
    curl_setopt_array($browser, $method);
    for ($attempt = 1; $attempt <= ATTEMPTS; $attempt++) {
        $page = curl_exec($browser);
        if (is_string($page) && curl_getinfo($browser, CURLINFO_RESPONSE_CODE) < 400) {
            return $page;
        }
    }
    fwrite(STDERR, "/$path has failed " . ATTEMPTS . " times\n");
    exit(1);
};

$insist('cart', ['product' => '1']);
if (preg_match('/name="key" value="(\w+)"/', $insist('checkout'), $found) !== 1) {
    exit(1);
}

$insist('checkout', ['key' => $found[1], 'name' => getenv('PLAIT_ORDER'), 'email' => 'buyer@example.com']);
exit(str_contains((string) curl_getinfo($browser, CURLINFO_REDIRECT_URL), '/order/') ? 0 : 1);
