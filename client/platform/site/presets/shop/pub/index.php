<?php

// Every page of the shop begins here.

declare(strict_types=1);

namespace Shop;

require __DIR__ . '/../src/bootstrap.php';

$request = Request::current();
$database = new Database($request->header('traceparent'));
$catalogue = new Catalogue($database);
$storefront = new Storefront($catalogue);
$checkout = new Checkout($catalogue, new Orders($database));
$backOffice = new BackOffice($catalogue, new Orders($database));
$route = ($request->isPost ? 'POST /' : 'GET /') . $request->part(0);

try {
    $response = match ($route) {
        'GET /' => $storefront->home(),
        'GET /category' => $storefront->category($request->part(1)),
        'GET /product' => $storefront->product($request->part(1)),
        'GET /search' => $storefront->search($request->field('q')),
        'GET /cart' => $checkout->cart(),
        'POST /cart' => $checkout->change($request),
        'GET /checkout' => $checkout->form(),
        'POST /checkout' => $checkout->place($request),
        'GET /order' => $checkout->receipt($request->part(1)),
        'GET /admin' => $backOffice->show(),
        'POST /admin' => $backOffice->act($request),
        default => Response::notFound(),
    };
    // The session is stored before the visitor hears of success.
    Session::close();
} catch (\Throwable $error) {
    error_log("$route has failed: $error");
    $response = Response::problem(500, 'Something went wrong', 'Please try again. No order is placed twice.');
}
$response->with('Server-Timing', Timing::header())->send();
