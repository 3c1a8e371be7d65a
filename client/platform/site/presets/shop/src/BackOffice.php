<?php

declare(strict_types=1);

namespace Shop;

/** The pages of the shop's owner: orders, prices and pictures. */
final class BackOffice
{
    private const PICTURES = [
        '/^\x89PNG/' => 'png',
        '/^\xff\xd8\xff/' => 'jpg',
        '/^GIF8/' => 'gif',
        '/^RIFF....WEBP/s' => 'webp',
    ];

    public function __construct(private readonly Catalogue $catalogue, private readonly Orders $orders)
    {
    }

    public function show(): Response
    {
        if (Session::get('owner') === '') {
            return self::login('<code>plait site status</code> shows the password.', 200);
        }
        $orders = '';
        foreach ($this->orders->newest() as $order) {
            $cells = ['id', 'placed', 'name', 'node', 'paid_via', 'confirmed_by'];
            $orders .= '<tr><td>' . implode('<td>', array_map(static fn (string $cell): string
                => Html::text($order[$cell]), $cells));
        }
        $main = '<h1>Back office</h1><h2>The newest orders</h2><table><tr><th>Number<th>Time<th>Buyer<th>Placed on'
            . "<th>Paid through<th>Confirmed by$orders</table><h2>Products</h2>";
        foreach ($this->catalogue->all() as $product) {
            $price = number_format((int) $product['cents'] / 100, 2, '.', '');
            $main .= "<form class=\"row edit\" method=\"post\" action=\"/admin/product/{$product['id']}\""
                . ' enctype="multipart/form-data">' . Html::picture($product)
                . '<b>' . Html::text($product['name']) . '</b>'
                . '<input type="hidden" name="token" value="' . Session::get('owner') . '">'
                . "<input name=\"price\" aria-label=\"Price\" inputmode=\"decimal\" size=\"7\" value=\"$price\">"
                . '<input name="picture" aria-label="Picture" type="file" accept="image/*">'
                . '<button>Save</button></form>';
        }
        return Response::page('Back office', $main);
    }

    public function act(Request $request): Response
    {
        if ($request->part(1) === 'login') {
            if (!hash_equals((string) getenv('SITE_PASSWORD'), $request->field('password'))) {
                return self::login('That is not the password.', 403);
            }
            // The value is the token that each of the owner's forms must bring along.
            Session::set('owner', bin2hex(random_bytes(16)));
            session_regenerate_id(true);
            return Response::redirect('/admin');
        }
        if (Session::get('owner') === '' || !hash_equals(Session::get('owner'), $request->field('token'))) {
            return self::login('Nothing was changed. Please log in.', 403);
        }
        $product = $this->catalogue->some([(int) $request->part(2)])[0] ?? null;
        if ($product === null) {
            return Response::notFound();
        }
        $price = strtr($request->field('price'), ',', '.');
        if (preg_match('/^\d{1,6}(\.\d{1,2})?$/D', $price) !== 1) {
            return Response::problem(422, 'Nothing was changed', 'Go back, and write the price as in 12.50.');
        }
        $upload = $request->upload('picture');
        $picture = $upload === null ? '' : self::store($upload);
        if ($picture === null) {
            return Response::problem(422, 'Nothing was changed', 'A picture is a PNG, JPEG, GIF or WebP file.');
        }
        $this->catalogue->change((int) $product['id'], (int) round((float) $price * 100), $picture);
        return Response::redirect('/admin');
    }

    /** Copies a picture to the shared files, under a name of the shop's own. Returns null if it is no picture. */
    private static function store(string $upload): ?string
    {
        $bytes = $upload === '' ? '' : (string) file_get_contents($upload);
        foreach (self::PICTURES as $beginning => $ending) {
            if (preg_match($beginning, $bytes) === 1) {
                $name = 'products/' . bin2hex(random_bytes(8)) . ".$ending";
                $file = fopen(__DIR__ . "/../pub/media/$name", 'x');
                // The row may name the file only when that is on two disks.
                if ($file === false || fwrite($file, $bytes) !== strlen($bytes) || !fsync($file)) {
                    throw new \RuntimeException("$name was not written");
                }
                return $name;
            }
        }
        return null;
    }

    private static function login(string $advice, int $status): Response
    {
        return Response::page('Back office', "<section class=\"sheet\"><h1>Back office</h1><p>$advice</p>"
            . '<form class="fields" method="post" action="/admin/login">'
            . '<label>Password of admin <input name="password" type="password" required></label>'
            . '<button>Log in</button></form></section>', $status);
    }
}
