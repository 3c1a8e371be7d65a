<?php

// Laravel migrates with Artisan, and writes and reads with Eloquent.

declare(strict_types=1);

use Illuminate\Contracts\Console\Kernel;
use Illuminate\Database\UniqueConstraintViolationException;
use Illuminate\Foundation\Application;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Schema;
use Shop\Customer;
use Shop\Order;

require 'Illuminate/autoload.php';
require __DIR__ . '/models.php';

$expect = static function (mixed $expected, mixed $actual): void {
    if ($expected !== $actual) {
        throw new RuntimeException(sprintf('expected %s, got %s', json_encode($expected), json_encode($actual)));
    }
};
$artisan = static fn (string $command) => $expect(0, Artisan::call("$command --force"));

mkdir(__DIR__ . '/bootstrap/cache', recursive: true);
$application = Application::configure(__DIR__)->withExceptions()->create();
$application->make(Kernel::class)->bootstrap();
// Laravel hides PHP's own report of an uncaught exception.
set_exception_handler(static function (Throwable $error): never {
    fwrite(STDERR, "$error\n");
    exit(1);
});
echo "Laravel {$application->version()}\n";

$name = 'Zoë 🧵';
$placed = '2024-02-29 23:59:59.123456';
$details = ['gift' => true, 'note' => 'it\'s \\ "🎁"', 'sizes' => [1, 2.5, null]];

$artisan('migrate --path=database/migrations/2024_01_01_000000_create_shop.php');
$customer = Customer::create(['name' => $name]);
$customer->orders()->create(['total' => 17.765, 'placed' => $placed, 'details' => $details]);
$customer->orders()->createMany([['total' => '0.10'], ['total' => '0.20']]);

$order = Order::where('details->gift', true)->whereJsonContains('details->sizes', 2.5)->sole();
$expect(['17.77', $placed, $details], [$order->total, $order->placed, $order->details]);
$expect($details['note'], Order::whereDate('placed', '2024-02-29')->select('details->note as note')->sole()->note);

$summary = Customer::withCount('orders')->withSum('orders', 'total')->sole();
$expect([$name, 3, '18.07'], [$summary->name, $summary->orders_count, $summary->orders_sum_total]);

// The duplicate rolls the whole transaction back.
try {
    DB::transaction(static function () use ($expect, $name, $order) {
        Order::lockForUpdate()->find($order->id)->delete();
        $expect(2, Order::count());
        Customer::create(['name' => $name]);
    });
} catch (UniqueConstraintViolationException) {
}
$expect([1, 3], [Customer::count(), Order::count()]);

$artisan('migrate');
DB::transaction(static function () use ($order) {
    Order::whereKey($order)->increment('total', '1234567890123456.0001');
    Order::whereKey($order)->update(['details->gift' => false]);
});
$order->refresh();
$expect(['1234567890123473.7701', $placed, 'new'], [$order->total, $order->placed_at, $order->state]);
$expect(['gift' => false] + $details, $order->details);

$expect('decimal(20,4)', Schema::getColumnType('orders', 'total', fullDefinition: true));
$expect(true, Schema::hasIndex('orders', ['state']));
$expect(['cascade'], array_column(Schema::getForeignKeys('orders'), 'on_delete'));

$artisan('migrate:fresh');
$expect(0, Order::count());
