<?php

declare(strict_types=1);

namespace Shop;

/** The cart, and the way from it to an order. */
final class Checkout
{
    private const QUANTITY_MAX = 99;

    public function __construct(private readonly Catalogue $catalogue, private readonly Orders $orders)
    {
    }

    public function cart(): Response
    {
        $lines = $this->lines();
        $content = $lines === [] ? '<p>It is empty. <a href="/">Have a look around.</a></p>' : Html::bill($lines)
            . '<form class="row" method="post"><a class="button" href="/checkout">Check out</a>'
            . '<button class="quiet" name="empty" value="yes">Empty the cart</button></form>';
        return self::page('Your cart', $content);
    }

    public function change(Request $request): Response
    {
        $cart = $request->field('empty') === '' ? Session::cart() : [];
        foreach ($this->catalogue->some([(int) $request->field('product')]) as $product) {
            $id = (int) $product['id'];
            $cart[$id] = min(($cart[$id] ?? 0) + 1, self::QUANTITY_MAX);
        }
        Session::setCart($cart);
        return Response::redirect('/cart');
    }

    public function form(): Response
    {
        $lines = $this->lines();
        if ($lines === []) {
            return Response::redirect('/cart');
        }
        return self::page('Checkout', Html::bill($lines) . '<form class="fields" method="post" action="/checkout">'
            . '<input type="hidden" name="key" value="' . bin2hex(random_bytes(16)) . '">'
            . '<label>Name <input name="name" required maxlength="100" autocomplete="name"></label>'
            . '<label>Email <input name="email" type="email" required maxlength="100" autocomplete="email"></label>'
            . '<button>Place the order</button></form>');
    }

    public function place(Request $request): Response
    {
        [$key, $name, $email] = [$request->field('key'), $request->field('name'), $request->field('email')];
        $isComplete = preg_match('/^[\w-]{16,64}$/D', $key) === 1 && preg_match('/^.{1,100}$/uD', $name) === 1
            && preg_match('/^(?=.{3,100}$)\S+@\S+$/uD', $email) === 1;
        if (!$isComplete) {
            return Response::problem(422, 'The order is not placed', 'Go back, and give a name and an email address.');
        }
        $this->orders->noteCheckout($request->header('X-Request-Id'));
        if (getenv('SHOP_ORDER_KEYS') === 'off') {
            $key = bin2hex(random_bytes(16));
        }
        $lines = $this->lines();
        if ($lines !== []) {
            Timing::of('database', 'stores the order', fn () => $this->orders->place($key, $name, $email, $lines));
        }
        $order = $this->orders->find($key);
        if ($order === null) {
            return Response::redirect('/cart');
        }
        $writer = $this->orders->writer();
        Timing::of('files', "writes invoice {$order['id']}", fn () => $this->orders->writeInvoice($order['id']));
        Timing::of('payment', 'waits for the provider', fn () => $this->orders->finish($order));
        // An old form that is sent again must not empty the next cart.
        if (Session::get('ordered') !== $key) {
            Session::set('ordered', $key);
            Session::setCart([]);
        }
        return Response::redirect("/order/$key")->with('X-Order', $order['id'])->with('X-Order-Writer', $writer);
    }

    public function receipt(string $key): Response
    {
        $order = preg_match('/^[\w-]+$/D', $key) === 1 ? $this->orders->find($key) : null;
        if ($order === null) {
            return Response::notFound();
        }
        $paid = $order['paid_via'] === '' ? 'Its payment is under way.'
            : 'The payment provider was called from ' . Html::text($order['paid_via']) . '.';
        $text = "<p>Your order has the number <b id=\"order\">{$order['id']}</b>, "
            . "and was placed on {$order['node']}. $paid</p>";
        return self::page("Thank you, {$order['name']}", $text . Html::bill($this->orders->lines($order['id'])));
    }

    /** @return list<array<string, string>> the products in the cart, each with its quantity */
    private function lines(): array
    {
        $cart = Session::cart();
        return array_map(
            static fn (array $product): array => $product + ['quantity' => (string) $cart[(int) $product['id']]],
            $cart === [] ? [] : $this->catalogue->some(array_keys($cart)),
        );
    }

    private static function page(string $title, string $content): Response
    {
        $head = '<section class="sheet" data-visitor="' . Session::visitor() . '"><h1>' . Html::text($title) . '</h1>';
        return Response::page($title, "$head$content</section>");
    }
}
