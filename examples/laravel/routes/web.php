<?php

use App\Jobs\WriteReceipt;
use App\Order;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\Route;

Route::get('/', fn () => view('orders', ['orders' => Order::latest('id')->limit(20)->get()]));

Route::post('/', function (Request $request) {
    WriteReceipt::dispatch(Order::create($request->validate(['book' => 'required|string|max:200'])));

    return redirect('/');
});
